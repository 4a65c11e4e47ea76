"""Builds the ShuffleRunSpec of a P2P shuffle, on the Python worker that unpickles it.

`runs` lists (run id, pickled barrier task, workers, ids of earlier runs whose assignments are kept). The result
is the spec of the last run.
"""

def run_of(runs):
    import pickle
    from distributed.shuffle._core import ShuffleRunSpec
    assigned = {}
    for run_id, barrier, workers, others in runs:
        spec = pickle.loads(barrier).spec
        known = {}
        for other in others:
            known.update(assigned[other])
        assigned[run_id] = {one: known.get(one) or spec.pick_worker(one, workers) for one in spec.output_partitions}
    run = object.__new__(ShuffleRunSpec)
    run.__dict__.update(run_id=run_id, spec=spec, worker_for=assigned[run_id], span_id=None)
    return run
