import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { setErrorLength } from "./size_limits.ts";
import { decodeMessage, encodeMessage } from "../../framing/message.ts";
import { decodePickle, PyGlobal, PyObject, PyTuple } from "../../pickle/decode.ts";
import { encodePickle } from "../../pickle/encode.ts";
import {
  decodeError,
  encodeError,
  errorInfo,
  errorReply,
  exceptionText,
  pickleError,
  type RemoteErrorInfo,
  tracebackText,
} from "./remote_error.ts";
import { Pickled, Serialized } from "../../msgpack/serialized.ts";
import { encodeClone } from "../clone/encode.ts";
import { bytesPayload, serializeValue } from "../serialize.ts";

Deno.test("decodeError gives name, message, stack and causes of what encodeError was given", () => {
  const error = new RangeError("outer", { cause: new TypeError("inner", { cause: "text" }) });
  const { payload } = decodeMessage(encodeMessage({ payload: encodeError(error) })) as {
    readonly payload: unknown;
  };
  assert(payload instanceof Serialized);
  assertEquals(decodeError(payload), {
    name: "RangeError",
    message: "outer",
    stack: error.stack ?? "",
    cause: {
      name: "TypeError",
      message: "inner",
      stack: (error.cause as Error).stack ?? "",
      cause: { name: "Error", message: "text", thrown: ["text"] },
    },
  });
});

Deno.test("encodeError writes a Python builtin exception, with the original error as an attribute", () => {
  const classOf = (error: unknown): string => {
    const exception = decodePickle(encodeError(error).frames[0] ?? new Uint8Array());
    assert(exception instanceof PyObject && exception.callable instanceof PyGlobal);
    assert(exception.state instanceof Map && exception.state.has("javascript"));
    return `${exception.callable.path}(${exception.args.join()})`;
  };
  class QuotaError extends Error {
    override readonly name = "QuotaError";
  }
  assertEquals(classOf(new RangeError("a")), "builtins.ValueError(RangeError: a)");
  assertEquals(classOf(new TypeError("b")), "builtins.TypeError(b)");
  assertEquals(classOf(new QuotaError("c")), "builtins.RuntimeError(QuotaError: c)");
  assertEquals(classOf("thrown text"), "builtins.RuntimeError(Error: thrown text)");
});

Deno.test("encodeError picks the nearest Python class", () => {
  const pythonClass = {
    NotImplementedError: "NotImplementedError",
    PermissionError: "PermissionError",
    RangeError: "ValueError",
    ReferenceError: "NameError",
    SyntaxError: "SyntaxError",
    TypeError: "TypeError",
    EvalError: "RuntimeError",
    toString: "RuntimeError",
  };
  for (const [name, expected] of Object.entries(pythonClass)) {
    const exception = decodePickle(encodeError({ name, message: "m" }).frames[0] ?? new Uint8Array());
    assert(exception instanceof PyObject && exception.callable instanceof PyGlobal);
    assertEquals(exception.callable.path, `builtins.${expected}`);
    assertEquals(exception.args, [name === expected ? "m" : `${name}: m`]);
  }
});

Deno.test("errorInfo uses whatever fields a thrown object has, and truncates long ones", () => {
  assertEquals(errorInfo({ name: "", message: 5, stack: 5 }), {
    name: "Error",
    message: '{"name":"","message":5,"stack":5}',
  });
  assertEquals(errorInfo({ name: 5, message: "m" }), { name: "Error", message: "m" });
  const mute = { toString: () => JSON.parse("{") };
  assertEquals(errorInfo(mute), { name: "Error", message: "a thrown object" });
  assertEquals(errorInfo({ name: "n".repeat(200), message: "" }).name, "n".repeat(200));
  assertEquals(
    errorInfo({ name: "n".repeat(201), message: "" }).name,
    `${"n".repeat(200)}… (1 characters more)`,
  );
  assertEquals(errorInfo({ message: "m".repeat(10_000) }).message, "m".repeat(10_000));
  assertEquals(errorInfo({ stack: "s".repeat(20_001) }).stack, `${"s".repeat(20_000)}… (1 characters more)`);
  const halved = `${"m".repeat(9_999)}\u{1f600}`; // the cut goes through a pair of surrogates
  assertEquals(errorInfo({ message: halved }).message, `${"m".repeat(9_999)}\ufffd… (1 characters more)`);
});

Deno.test("errorInfo describes the contents of a thrown value that is not an error", () => {
  const cycle: Record<string, unknown> = { id: 5n };
  cycle["self"] = cycle;
  const thrown: readonly (readonly [unknown, string])[] = [
    [cycle, '{"id":"5n","self":"…"}'],
    [new Map([["a", new Set([1])]]), 'Map [["a",[1]]]'],
    [new Response("", { status: 404 }), '"status":404'],
    [new WeakMap(), "a thrown WeakMap"],
    [
      new (class Missing {
        id = 7;
      })(),
      'Missing {"id":7}',
    ],
  ];
  for (const [value, text] of thrown) assertStringIncludes(errorInfo(value).message, text);
});

Deno.test("errorInfo keeps what classes of errors have beside a message", () => {
  assertEquals(errorInfo(new DOMException("gone", "AbortError")).fields, { code: 20 });
  const [error, suppressed] = [new Error("last"), new Error("first")];
  const { fields, errorFields } = errorInfo(new SuppressedError(error, suppressed), () => "cleaned");
  const told = (message: string) => ({ name: "Error", message, stack: "cleaned" });
  assertEquals([fields, errorFields], [undefined, { error: told("last"), suppressed: told("first") }]);
});

Deno.test("errorInfo finishes quickly for an error that contains itself many times", () => {
  const error = Object.assign(new AggregateError([]), { a: 1 as unknown, b: 1 as unknown });
  error.a = error.b = error;
  error.errors = new Array(20).fill(error);
  const count = ({ errors = [], errorFields = {} }: RemoteErrorInfo): number =>
    [...errors, ...Object.values(errorFields)].reduce((sum, inner) => sum + count(inner), 1);
  assertEquals(count(errorInfo(error)), 200);
});

Deno.test("encodeError writes no more than decodeError reads, whatever is inside", () => {
  const large = () => Object.assign(new Error("é".repeat(20_000)), { body: new Uint8Array(90_000) });
  const { errors = [] } = decodeError(encodeError(new AggregateError(Array.from({ length: 20 }, large))));
  assertEquals(errors.length, 20);
  assertEquals(errors.filter(({ fields }) => fields?.["body"] instanceof Uint8Array).length, 4);
  const text = "€".repeat(40_000);
  const fields = Object.fromEntries(Array.from({ length: 50 }, (_, i) => [`field${i}`, text]));
  const wordy = Array.from({ length: 20 }, () => Object.assign(new Error("m"), fields));
  const sent = decodeError(encodeError(new AggregateError([...wordy, new AggregateError(wordy)].reverse())));
  assertEquals(sent.errors?.length, 20);
});

Deno.test("encodeError accepts whatever may be thrown", () => {
  const hostile = Object.defineProperty({}, "message", {
    get() {
      throw new Error("no");
    },
  });
  const cycle = new Error("cycle");
  cycle.cause = cycle;
  const thrown = [
    undefined,
    null,
    5,
    3n,
    Symbol("s"),
    () => 1,
    {},
    hostile,
    cycle,
    Object.create(null),
    "\ud800",
  ];
  for (const value of thrown) assertEquals(typeof decodeError(encodeError(value)).message, "string");
  assertEquals(decodeError(encodeError(undefined)), { name: "Error", message: "undefined" });
  let causes = 0;
  for (let info = decodeError(encodeError(cycle)); info.cause !== undefined; info = info.cause) causes++;
  assertEquals(causes, 8);
});

Deno.test("decodeError restores the class, the errors and the fields that an error had", () => {
  class NetError extends Error {
    code = "EOPEN";
    detail = { at: [new Date(5), new Uint8Array(2000)] };
    retry = (): void => {};
  }
  const one = new NetError("closed");
  const many = Object.assign(new AggregateError([one, "two"], "both"), { name: "", cause: one });
  const { stack = "" } = one;
  const read = { name: "Error", classNames: ["NetError"], message: "closed", stack };
  const sent = { ...read, fields: { code: one.code, detail: one.detail } };
  assertEquals(decodeError(encodeError(one)), sent);
  assertEquals(decodeError(encodeError(many)), {
    name: "Error",
    classNames: ["AggregateError"],
    message: "both",
    stack: many.stack ?? "",
    cause: sent,
    errors: [sent, { name: "Error", message: "two", thrown: ["two"] }],
  });
  const stopped = decodeError(encodeError(new DOMException("stop", "AbortError")));
  assertEquals([stopped.name, stopped.classNames], ["AbortError", ["DOMException"]]);
  assertEquals("classNames" in decodeError(encodeError(new RangeError("far"))), false);
});

Deno.test("errorInfo says how many causes it leaves out", () => {
  const messages = (count: number) => {
    let error = new Error("innermost");
    for (let i = count; i > 0; i--) error = new Error(`${i}`, { cause: error });
    const found: string[] = [];
    for (let info: RemoteErrorInfo | undefined = errorInfo(error); info; info = info.cause) {
      found.push(info.message);
    }
    return found;
  };
  assertEquals(messages(8), ["1", "2", "3", "4", "5", "6", "7", "8", "innermost"]);
  assertEquals(messages(9).slice(7), ["8", "2 more causes are left out"]);
  assertEquals(messages(50).slice(7), ["8", "43 more causes are left out"]);
});

Deno.test("errorInfo says that errors inside of others are left out", () => {
  const wraps = [
    (inner: unknown) => new AggregateError([inner], "several"),
    (inner: unknown) => new SuppressedError(inner, null, "several"),
  ];
  for (const wrap of wraps) {
    const messages = (count: number) => {
      let error = new Error("innermost");
      for (let i = 0; i < count; i++) error = wrap(error);
      const found: string[] = [];
      let info: RemoteErrorInfo | undefined = errorInfo(error);
      for (; info; info = info.errors?.[0] ?? info.errorFields?.["error"]) found.push(info.message);
      return found;
    };
    assertEquals(messages(8).slice(7), ["several", "innermost"]);
    assertEquals(messages(9).slice(7), ["several", "several (the errors inside it are left out)"]);
  }
});

Deno.test("errorInfo has the fields that only the class of a QuotaExceededError has", () => {
  const { fields } = errorInfo(new QuotaExceededError("full", { quota: 5, requested: 9 }));
  assertEquals(fields, { code: 22, quota: 5, requested: 9 });
});

Deno.test("errorInfo limits the number of fields and nested errors", () => {
  const fieldsOf = (fields: object) =>
    Object.keys(errorInfo(Object.assign(new Error("m"), fields)).fields ?? {});
  const names = Array.from({ length: 60 }, (_, i) => `field${i}`);
  assertEquals(fieldsOf(Object.fromEntries(names.map((name) => [name, 1]))), names.slice(0, 50));
  const half = new Uint8Array(60_000);
  const large = { a: half, b: half.slice(), c: 1, text: "x".repeat(100_000), fn: () => {} };
  const { a, b, ...rest } = errorInfo(Object.assign(new Error("m"), large)).fields ?? {};
  assertEquals([a, rest], [half, { c: 1, text: `${"x".repeat(500)}… (99500 characters more)` }]);
  assertMatch(String(b), /^\(600\d\d bytes are left out\)$/);
  assertEquals(fieldsOf({ name: "E", cause: 1, stack: "s", errors: [], message: "m", own: 1 }), ["own"]);
  assertEquals(errorInfo(JSON.parse('{"message": "m", "__proto__": 1}')), { name: "Error", message: "m" });
  const { errors = [] } = errorInfo(new AggregateError(names));
  assertEquals([errors.length, errors.at(-1)?.message], [20, "41 more errors are left out"]);
});

Deno.test("errorInfo keeps small fields behind large ones as they are", () => {
  const small = { status: 404, retry: false, code: 42, word: "no" };
  for (const length of [99_700, 99_990]) {
    const large = { head: "x".repeat(length), body: "y".repeat(200_000) };
    const { head: _, body: __, ...rest } = errorInfo(Object.assign(new Error("m"), large, small)).fields ??
      {};
    assertEquals(rest, small);
  }
});

Deno.test("decodeError ignores malformed fields", () => {
  const fieldsFrom = (fields: unknown): unknown => {
    const state = { javascript: { name: "E", message: "m", fields } };
    return decodeError(encodePickle(new PyObject(new PyGlobal("builtins", "ValueError"), [], state))).fields;
  };
  const clone = (value: unknown) => encodeClone(value, "fields").body;
  assertEquals(fieldsFrom([clone({ a: 1n })]), { a: 1n });
  for (const odd of [[], ["text"], [clone(5)], [clone(null)], "text"]) {
    assertEquals(fieldsFrom(odd), undefined);
  }
});

Deno.test("encodeError cuts long messages", () => {
  const { message } = decodeError(encodeError(new Error("x".repeat(50_000))));
  assertEquals(message, `${"x".repeat(10_000)}… (40000 characters more)`);
});

Deno.test("decodeError reads exceptions of Python's without running anything", () => {
  const python = (callable: unknown, ...args: unknown[]): unknown =>
    bytesPayload(encodePickle(new PyObject(callable, args)));
  const killed = new PyGlobal("distributed.scheduler", "KilledWorker");
  assertEquals(decodeError(python(new PyGlobal("builtins", "ValueError"), "boom")), {
    name: "ValueError",
    message: "boom",
    python: true,
  });
  assertEquals(decodeError(python(killed, "x-1", null, 3)).name, "KilledWorker");
  assert(decodeError(python(killed, "x-1", null, 3)).message.includes("'x-1'"));
  assertEquals(decodeError(python(new PyGlobal("builtins", "KeyError"), "it's")).message, "'it\\'s'");
  assertEquals(decodeError(python(new PyGlobal("m", "E"))).message, "");
  assertEquals(decodeError(python(new PyGlobal("m", "E"), 1, null, true)).message, "(1, None, True)");
  const evil = new PyObject(new PyGlobal("os", "system"), ["touch somewhere"]);
  assertEquals(decodeError(bytesPayload(encodePickle(evil))).name, "system");
});

Deno.test("pickleError uses Dask's CommClosedError for closed connections", () => {
  const error = Object.assign(new Error("Link was closed"), { name: "CommClosed" });
  const exception = decodePickle(pickleError(error));
  assert(exception instanceof PyObject && exception.callable instanceof PyGlobal);
  assertEquals(exception.callable.path, "distributed.comm.core.CommClosedError");
  assertEquals(exception.args, ["CommClosed: Link was closed"]);
  assertEquals(decodeError(pickleError(error)).name, "CommClosed");
});

Deno.test("decodeError gives the same message as Python's str() of an exception", () => {
  const str = (name: string, ...args: unknown[]): string =>
    decodeError(encodePickle(new PyObject(new PyGlobal("builtins", name), args))).message;
  assertEquals(str("ValueError"), "");
  assertEquals(str("ValueError", "text"), "text");
  assertEquals(str("ValueError", 5), "5");
  assertEquals(str("KeyError", "k"), "'k'");
  assertEquals(str("OSError", 2, "No such file"), "[Errno 2] No such file");
  assertEquals(str("OSError", 2, "No such file", "/a"), "[Errno 2] No such file: '/a'");
  assertEquals(str("OSError", 2, "a", "b", "c"), "[Errno 2] a: 'b'");
  assertEquals(str("FileNotFoundError", 2, "No such file"), "[Errno 2] No such file");
  assertEquals(str("MyError", 1, "two"), "(1, 'two')");
  assertEquals(str("ValueError", "2", "text"), "('2', 'text')");
  assertEquals(str("ValueError", 2, 3), "(2, 3)");
  assertEquals(
    str("KilledWorker", "x-1", null, 3),
    "Attempted to run task 'x-1' several times, but all workers died while running it",
  );
});

Deno.test("decodeError writes arguments as Python's repr() does, as far as it goes", () => {
  const cases: readonly (readonly [unknown, string])[] = [
    [null, "None"],
    [true, "True"],
    [false, "False"],
    [1.5, "1.5"],
    [10n ** 20n, "100000000000000000000"],
    ["a\\b'c", "'a\\\\b\\'c'"],
    [[], "[]"],
    [[1, ["a"]], "[1, ['a']]"],
    [new PyTuple([]), "()"],
    [new PyTuple([1]), "(1,)"],
    [new PyTuple([1, 2]), "(1, 2)"],
    [new Uint8Array(3), "3 bytes"],
    [new PyGlobal("m", "C"), "<m.C>"],
    [new Map(), "<object>"],
    [[[[[1]]]], "[[[…]]]"],
    [new Array(20).fill(0), `[${"0, ".repeat(19)}0]`],
    [new Array(21).fill(0), `[${"0, ".repeat(20)}…]`],
  ];
  for (const [value, text] of cases) {
    const exception = new PyObject(new PyGlobal("m", "E"), [0, 0, 0, 0, value]);
    assertEquals(decodeError(encodePickle(exception)).message, `(0, 0, 0, 0, ${text})`);
  }
});

Deno.test("decodeError reads exceptions as tblib pickles them, with their causes", () => {
  const cause = new PyObject(new PyGlobal("builtins", "KeyError"), ["k"]);
  const args = new PyTuple(["boom"]);
  const calls = [
    ["tblib.pickling_support", "unpickle_exception", args],
    ["distributed._tblib_compat", "unpickle_exception", args],
    ["tblib.pickling_support", "unpickle_exception_with_attrs", new Map([["args", args]])],
  ] as const;
  for (const [module, name, second] of calls) {
    const call = new PyObject(new PyGlobal(module, name), [
      new PyGlobal("builtins", "ValueError"),
      second,
      cause,
    ]);
    assertEquals(decodeError(encodePickle(call)), {
      name: "ValueError",
      message: "boom",
      python: true,
      cause: { name: "KeyError", message: "'k'", python: true },
    });
  }
  const bare = new PyObject(new PyGlobal("tblib.pickling_support", "unpickle_exception"), [
    new PyGlobal("builtins", "ValueError"),
    "no tuple",
    null,
  ]);
  assertEquals(decodeError(encodePickle(bare)), { name: "ValueError", message: "", python: true });
});

Deno.test("decodeError names classes that a pickle makes by a call, and others Exception", () => {
  const nameOf = (callable: unknown): string => decodeError(encodePickle(new PyObject(callable, ["m"]))).name;
  const maker = new PyGlobal("cloudpickle", "_make_skeleton_class");
  assertEquals(nameOf(new PyObject(maker, [5, "NotebookError", "other"])), "NotebookError");
  assertEquals(nameOf(new PyObject(maker, [5])), "Exception");
  assertEquals(nameOf(5), "Exception");
});

Deno.test("decodeError reads pickles of at most 1 MiB", () => {
  const text = "x".repeat(2 ** 20 - 9);
  assertEquals(decodeError(encodePickle(text)).message.length, text.length);
  const { message } = decodeError(encodePickle(`${text}x`));
  assertEquals(
    message,
    "The remote error can't be read: the serialized error has 1048577 bytes, but the limit is 1048576",
  );
});

Deno.test("decodeError follows at most eight causes", () => {
  const depthOf = (payload: unknown): number => {
    let depth = 0;
    for (let { cause } = decodeError(payload); cause !== undefined; { cause } = cause) depth++;
    return depth;
  };
  const unpickle = new PyGlobal("tblib.pickling_support", "unpickle_exception");
  let python = new PyObject(new PyGlobal("builtins", "ValueError"), ["innermost"]);
  let ours = new Map<string, unknown>([["name", "E"], ["message", "innermost"]]);
  for (let i = 0; i < 10; i++) {
    python = new PyObject(unpickle, [new PyGlobal("builtins", "ValueError"), new PyTuple([i]), python]);
    ours = new Map<string, unknown>([["name", "E"], ["message", "m"], ["cause", ours], ["errors", [ours]]]);
  }
  const exception = new PyObject(new PyGlobal("builtins", "RuntimeError"), [], { javascript: ours });
  assertEquals([depthOf(encodePickle(python)), depthOf(encodePickle(exception))], [8, 8]);
  let last = decodeError(encodePickle(exception));
  while (last.cause !== undefined) last = last.cause;
  assertEquals(last, { name: "E", message: "m" });
});

Deno.test("decodeError reads pickles of all kinds, wherever they stand", () => {
  const boom = { name: "ValueError", message: "boom", python: true };
  const pickle = encodePickle(new PyObject(new PyGlobal("builtins", "ValueError"), ["boom"]));
  assertEquals(decodeError(pickle), boom);
  assertEquals(decodeError(new Pickled({ "pickled-obj": pickle }, [])), boom);
  assertEquals(decodeError(new Serialized({ serializer: "pickle" }, [pickle])), boom);
  const outOfBand = Uint8Array.of(0x80, 5, 0x97, 0x2e); // the first buffer
  assertEquals(decodeError(new Pickled({ "pickled-obj": outOfBand }, [pickle])), boom);
  assertEquals(decodeError(new Serialized({ serializer: "pickle" }, [outOfBand, pickle])), boom);
  let wrapped = pickle;
  for (let i = 0; i < 8; i++) wrapped = encodePickle(wrapped);
  assertEquals(decodeError(wrapped), boom);
  assertEquals(decodeError(encodePickle(wrapped)), { name: "object", message: "", python: true });
  assertEquals(decodeError(encodePickle("text")), { name: "Error", message: "text", python: true });
  assertEquals(decodeError(encodePickle(new PyGlobal("m", "C"))), { name: "m.C", message: "", python: true });
});

Deno.test("decodeError describes what it can't read, and never throws", () => {
  const unreadable = [
    bytesPayload(Uint8Array.of(1, 2, 3)),
    new Serialized({ serializer: "pickle" }, []),
    Uint8Array.of(0x2e),
    Uint8Array.of(0x80, 5, 0x97, 0x2e), // wants a buffer that is not there
  ];
  for (const payload of unreadable) {
    assert(decodeError(payload).message.startsWith("The remote error can't be read"));
  }
  assertEquals(decodeError(null), { name: "Error", message: "Unknown error" });
  assertEquals(decodeError(undefined), { name: "Error", message: "Unknown error" });
  assertEquals(decodeError(5), { name: "Error", message: "5" });
  assertEquals(decodeError(new Pickled({}, [])), { name: "Error", message: "Unknown error" });
  assertEquals(decodeError("text"), { name: "Error", message: "text" });
  assertEquals(decodeError("x".repeat(10_001)).message, `${"x".repeat(10_000)}… (1 characters more)`);
  assertEquals(decodeError(serializeValue("text")), { name: "Error", message: "text" });
});

Deno.test("errorReply has the fields of Dask's error_message", () => {
  const reply = errorReply(new RangeError("too far"));
  assertEquals(Object.keys(reply), ["status", "exception", "traceback", "exception_text", "traceback_text"]);
  assertEquals([reply["status"], reply["exception_text"]], ["uncaught-error", 'RangeError("too far")']);
  assertEquals(decodeError(reply["exception"]).name, "RangeError");
  assertEquals(errorReply(1, "error")["status"], "error");
});

Deno.test("exceptionText and tracebackText describe an error and its causes", () => {
  const error = new TypeError("a", { cause: new Error("b") });
  assertEquals(exceptionText(error), 'TypeError("a")');
  assertEquals(tracebackText("thrown"), "Error: thrown");
  assert(/^TypeError: a\n[^]*\nCaused by: Error: b\n/.test(tracebackText(error)), tracebackText(error));
});

Deno.test("setErrorLength limits the messages and stacks that are sent and read", () => {
  const error = Object.assign(new Error("m".repeat(400_000)), { stack: "s".repeat(900_000) });
  const lengths = () => {
    const { message, stack = "" } = decodeError(encodeError(error));
    return [message, stack].map((text) => text.replace(/… \(\d+ characters more\)$/, "").length);
  };
  assertEquals(lengths(), [10_000, 20_000]);
  try {
    setErrorLength(10);
    assertEquals(lengths(), [10, 20]);
    setErrorLength(300_000);
    assertEquals(lengths(), [300_000, 600_000]);
  } finally {
    setErrorLength();
  }
  assertEquals(lengths(), [10_000, 20_000]);
});

/** Decodes an error of a peer that wrote these attributes. */
function received(attributes: Readonly<Record<string, unknown>>): RemoteErrorInfo {
  const state = { javascript: { name: "E", message: "m", ...attributes } };
  return decodeError(encodePickle(new PyObject(new PyGlobal("builtins", "ValueError"), [], state)));
}

Deno.test("decodeError accepts only strings for names of classes, and only the first five", () => {
  assertEquals(received({ classNames: [1, "A", null, ..."BCDEFG"] }).classNames, [..."ABCDE"]);
});

Deno.test("decodeError does not let an error field overwrite a standard property", () => {
  const inner = { name: "Inner", message: "i" };
  const { errorFields } = received({ errorFields: { message: inner, stack: inner, reason: inner } });
  assertEquals(errorFields, { reason: inner });
});

Deno.test("decodeError does not cut a message again that its sender may have cut", () => {
  const longest = "x".repeat(10_050); // the limit, plus the truncation note
  assertEquals(received({ message: longest }).message, longest);
  assertMatch(received({ message: `${longest}x` }).message, /x… \(51 characters more\)$/);
});

Deno.test("errorInfo keeps a non-error cause of up to 100,000 bytes", () => {
  const around = encodeClone("x".repeat(90_000), "cause").body.length - 90_000;
  const isKept = (bytes: number) =>
    errorInfo(new Error("m", { cause: "x".repeat(bytes - around) })).cause?.thrown !== undefined;
  assertEquals([isKept(100_000), isKept(100_001)], [true, false]);
});

Deno.test("errorInfo has instances of classes in fields as structuredClone gives them", () => {
  const point = new class Point {
    x = 1;
  }();
  const { fields } = errorInfo(Object.assign(new Error("m"), { point, path: [point], held: new WeakMap() }));
  assertEquals(fields, { point: { x: 1 }, path: [{ x: 1 }] });
});

Deno.test("exceptionText shows only the beginning of a long typed array in what was thrown", () => {
  assertEquals(exceptionText({ a: new Uint8Array(1e5), last: 1 }).includes("last"), true);
  assertEquals(exceptionText({ a: new Uint8Array(1e5) }).length < 1000, true);
});
