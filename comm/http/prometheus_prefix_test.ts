import { assertEquals, assertThrows } from "@std/assert";
import { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { exposition, metricsWith } from "./prometheus_format.ts";
import { metricsNamespace } from "./prometheus_prefix.ts";

Deno.test("exposition applies the configured prefix to all metrics except the standard process metrics", () => {
  const key = "distributed.dashboard.prometheus.namespace";
  const metrics = [
    metricsWith("dask_worker").gauge("threads", "x", 1),
    { name: "process_cpu_seconds_total", type: "counter", help: "x", value: 2 } as const,
  ];
  const names = (config: Config) =>
    exposition(metrics, metricsNamespace(config)).split("\n").filter((line) => /^\w/.test(line));
  assertEquals(names(new Config()), ["dask_worker_threads 1", "process_cpu_seconds_total 2"]);
  assertEquals(names(new Config().with({ [key]: "lab" }))[0], "lab_worker_threads 1");
  for (const none of ["", null]) {
    assertEquals(names(new Config().with({ [key]: none }))[0], "worker_threads 1");
  }
  for (const bad of ["my lab", "1st", 7]) {
    assertThrows(() => metricsNamespace(new Config().with({ [key]: bad })), ConfigError, "letters");
  }
});
