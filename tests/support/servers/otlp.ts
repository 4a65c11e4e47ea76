/** A receiver of OpenTelemetry's protocol, OTLP over HTTP with JSON, for processes that tests start. */

/** A span, as far as tests look at it. */
export interface ReceivedSpan {
  /** `service.name` of the process. */
  readonly service: string;
  /** Name. */
  readonly name: string;
  /** Trace. */
  readonly traceId: string;
  /** Identity. */
  readonly spanId: string;
  /** The span above it; empty if there is none. */
  readonly parentSpanId: string;
  /** Milliseconds since the epoch. */
  readonly start: number;
  /** The same. */
  readonly end: number;
  /** Code of its status; 2 is an error. */
  readonly status: number;
  /** What was noted. */
  readonly attributes: Readonly<Record<string, unknown>>;
}

/** A line of a log. */
export interface ReceivedLog {
  /** `service.name` of the process. */
  readonly service: string;
  /** Text. */
  readonly text: string;
  /** Such as `INFO`. */
  readonly severity: string;
  /** Span to which it belongs; empty if there is none. */
  readonly spanId: string;
}

/** One number of a metric. */
export interface ReceivedNumber {
  /** `service.name` of the process. */
  readonly service: string;
  /** Name of the metric. */
  readonly name: string;
  /** The number; of a histogram how many were recorded. */
  readonly value: number;
  /** What tells it from others. */
  readonly attributes: Readonly<Record<string, unknown>>;
}

/** What OTLP's JSON has in place of any value. */
type Json = Readonly<Record<string, unknown>>;

function list(value: unknown): readonly Json[] {
  return Array.isArray(value) ? value : [];
}

function valueOf(value: Json): unknown {
  return value["stringValue"] ?? value["doubleValue"] ?? value["boolValue"] ?? Number(value["intValue"]);
}

function attributesOf(of: unknown): Record<string, unknown> {
  const pairs = list((of as Json | undefined)?.["attributes"]);
  return Object.fromEntries(pairs.map(({ key, value }) => [key, valueOf(value as Json)]).sort());
}

/** Milliseconds to wait for something. */
const PATIENCE_MS = 60_000;

/** Receives what processes export. Disposing of it closes its port. */
export class OtlpReceiver implements AsyncDisposable {
  /** What came. */
  readonly spans: ReceivedSpan[] = [];
  /** What came. */
  readonly logs: ReceivedLog[] = [];
  /** The latest of each. */
  readonly numbers: Map<string, ReceivedNumber> = new Map();
  readonly #server: Deno.HttpServer<Deno.NetAddr>;
  #change = Promise.withResolvers<void>();

  /** Listens on loopback. */
  constructor() {
    this.#server = Deno.serve({ hostname: "127.0.0.1", port: 0, onListen: () => {} }, async (request) => {
      this.#take(new URL(request.url).pathname, await request.json());
      this.#change.resolve();
      this.#change = Promise.withResolvers();
      return Response.json({});
    });
  }

  /**
   * Environment of a process that exports spans and log lines here soon, and numbers each minute. One that
   * exports them more often may hang: Deno 2.9 waits at its exit for a collection that only it could end.
   */
  env(service: string): Record<string, string> {
    return {
      OTEL_DENO: "true",
      OTEL_EXPORTER_OTLP_PROTOCOL: "http/json",
      OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${this.#server.addr.port}`,
      OTEL_SERVICE_NAME: service,
      OTEL_BSP_SCHEDULE_DELAY: "50",
      OTEL_BLRP_SCHEDULE_DELAY: "50",
    };
  }

  /** Waits until `look` finds something in what came. Throws with all names that came if it finds nothing. */
  async find<T>(look: () => T | undefined): Promise<T> {
    const late = Promise.withResolvers<"late">();
    const timer = setTimeout(() => late.resolve("late"), PATIENCE_MS);
    try {
      for (;;) {
        const { promise } = this.#change;
        const found = look();
        if (found !== undefined) return found;
        if (await Promise.race([promise, late.promise]) === "late") break;
      }
    } finally {
      clearTimeout(timer);
    }
    const came = [...this.spans, ...this.numbers.values()].map(({ service, name }) => `${service}: ${name}`);
    throw new Error(`It did not come. These came: ${[...new Set(came)].join(", ")}`);
  }

  /** Waits for a span with this name. */
  span(name: string): Promise<ReceivedSpan> {
    return this.find(() => this.spans.find((span) => span.name === name));
  }

  #take(path: string, body: Json): void {
    if (path === "/v1/traces") {
      this.#each(body, "Spans", "spans", (service, span) => this.#addSpan(service, span));
    }
    if (path === "/v1/logs") {
      this.#each(body, "Logs", "logRecords", (service, log) => {
        this.logs.push({
          service,
          text: String(valueOf(log["body"] as Json)),
          severity: String(log["severityText"]),
          spanId: String(log["spanId"] ?? ""),
        });
      });
    }
    if (
      path ===
      "/v1/metrics"
    ) this.#each(body, "Metrics", "metrics", (service, metric) => this.#addMetric(service, metric));
  }

  #each(body: Json, kind: string, items: string, take: (service: string, item: Json) => void): void {
    for (const group of list(body[`resource${kind}`])) {
      const service = String(attributesOf(group["resource"])["service.name"]);
      for (const scope of list(group[`scope${kind}`])) {
        for (const item of list(scope[items])) take(service, item);
      }
    }
  }

  #addSpan(service: string, span: Json): void {
    this.spans.push({
      service,
      name: String(span["name"]),
      traceId: String(span["traceId"]),
      spanId: String(span["spanId"]),
      parentSpanId: String(span["parentSpanId"] ?? ""),
      start: Number(span["startTimeUnixNano"]) / 1e6,
      end: Number(span["endTimeUnixNano"]) / 1e6,
      status: Number((span["status"] as Json | undefined)?.["code"] ?? 0),
      attributes: attributesOf(span),
    });
  }

  #addMetric(service: string, metric: Json): void {
    const name = String(metric["name"]);
    for (const kind of ["gauge", "sum", "histogram"]) {
      for (const point of list((metric[kind] as Json | undefined)?.["dataPoints"])) {
        const value = Number(point["asDouble"] ?? point["asInt"] ?? point["count"]);
        const attributes = attributesOf(point);
        this.numbers.set(`${service} ${name} ${JSON.stringify(attributes)}`, {
          service,
          name,
          value,
          attributes,
        });
      }
    }
  }

  /** Closes its port. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#server.shutdown();
  }
}
