#!/usr/bin/env bash
# with_slurm.sh ROOT COMMAND...: runs COMMAND on the login node of a Slurm cluster, and ends with its code.
#
# ROOT has Slurm's unpacked packages (tools/setup/slurm.ts). Needs root. Everything runs in namespaces that
# end with COMMAND, on a network without a route out:
#
#   login    eth0 10.93.0.1   ib0 10.94.0.1    munged, slurmctld, COMMAND
#   n1, n2   eth0 10.93.0.1N  ib0 10.94.0.1N   slurmd, with 2 CPUs and 2000 MiB
#
# The hosts share all files, except that each has its own /run/local.
set -euo pipefail
if [[ $$ != 1 ]]; then
  exec unshare --net --mount --uts --pid --fork --kill-child --mount-proc bash "$0" "$@"
fi
root=$1
shift

# Slurm has the paths of its programs and plugins compiled in.
for folder in "$root"/usr/{bin,sbin,lib/*-linux-gnu}; do
  mount -t overlay overlay -o "lowerdir=$folder:${folder#"$root"}" "${folder#"$root"}"
done
mount -t tmpfs tmpfs /run
mkdir /run/{local,munge,slurm}
cd /run/slurm

hostname login
printf '%s\n' "127.0.0.1 localhost" "10.93.0.1 login" "10.93.0.11 n1" "10.93.0.12 n2" >hosts
mount --bind hosts /etc/hosts
ip link set lo up
declare -A subnets=([eth0]=10.93.0 [ib0]=10.94.0)
for link in eth0 ib0; do
  ip link add $link type bridge
  ip address add "${subnets[$link]}.1/24" dev $link
  ip link set $link up
done
for n in 1 2; do
  ip netns add n$n
  ip -n n$n link set lo up
  for link in eth0 ib0; do
    ip link add n$n-$link type veth peer name $link netns n$n
    ip link set n$n-$link master $link up
    ip -n n$n address add "${subnets[$link]}.1$n/24" dev $link
    ip -n n$n link set $link up
  done
done

export SLURM_CONF=/run/slurm/slurm.conf
cat >$SLURM_CONF <<'CONF'
ClusterName=test
SlurmctldHost=login
SlurmUser=root
StateSaveLocation=/run/slurm/state
SlurmdSpoolDir=/run/local/spool
SlurmctldPidFile=/run/local/slurmctld.pid
SlurmdPidFile=/run/local/slurmd.pid
MailProg=/bin/true
# No cgroups, and the nodes' sizes are not compared with the machine's.
ProctrackType=proctrack/linuxproc
SlurmdParameters=config_overrides
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU_Memory
DefMemPerCPU=500
SchedulerParameters=batch_sched_delay=0,sched_interval=1
ReturnToService=2
NodeName=n[1-2] CPUs=2 RealMemory=2000
PartitionName=main Nodes=ALL Default=YES MaxTime=60 State=UP
CONF

(umask 077 && head -c 128 /dev/urandom >munge.key)
munged --force --key-file="$PWD/munge.key" --seed-file="$PWD/munge.seed" --log-file="$PWD/munged.log"
slurmctld -D >slurmctld.log 2>&1 &
for n in n1 n2; do
  # Not `ip netns exec`, which hides /sys/fs/cgroup from slurmd.
  nsenter --net=/run/netns/$n unshare --mount sh -ec \
    "mount -t tmpfs tmpfs /run/local; mkdir /run/local/spool; exec slurmd -D -N $n" >$n.log 2>&1 &
done

until [[ "$(sinfo --noheader --format='%D %t' 2>/dev/null)" == "2 idle" ]]; do
  if ((SECONDS > 120)); then
    tail ./*.log >&2
    echo "Slurm did not start" >&2
    exit 1
  fi
  sleep 0.2
done
cd "$OLDPWD"
# Not `exec`: as the first process of the namespace, this shell reaps the orphans of jobs.
"$@"
exit
