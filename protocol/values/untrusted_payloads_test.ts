import { assertEquals, assertThrows } from "@std/assert";
import { decodeLimits, decodeMessage, encodeMessage } from "../framing/message.ts";
import { type Payload, Pickled, Serialized } from "../msgpack/serialized.ts";
import { PyGlobal, PyObject } from "../pickle/decode.ts";
import { encodePickle } from "../pickle/encode.ts";
import { convertForPython } from "./python_payloads.ts";
import { bytesPayload, deserializeValue, serializeValue } from "./serialize.ts";
import { vettedForPython } from "./untrusted_payloads.ts";

const CALL = encodePickle(new PyObject(new PyGlobal("os", "getpid"), []));

/** Returns what Python gets for a payload of a joined worker. */
function forwarded(payload: Payload): Serialized {
  const received = decodeMessage(encodeMessage(payload), { ...decodeLimits(), isUntrusted: true });
  return decodeMessage(encodeMessage(received, { vet: vettedForPython })) as Serialized;
}

Deno.test("A joined worker's plain data reaches Python, whether or not it was converted", () => {
  const rows = Array.from({ length: 5000 }, (_, i) => ({ id: i, name: `row ${i}` }));
  const mixed = { when: new Date(0), set: new Set([1]), floats: new Float32Array(2), big: 2n ** 70n };
  for (const value of [1, "a", [1, { a: null }], rows, mixed, new Uint8Array(3), new Float64Array(3)]) {
    const payload = serializeValue(value);
    for (const given of [payload, convertForPython(payload)]) {
      assertEquals(deserializeValue(forwarded(given)), value);
    }
  }
});

Deno.test("Python gets no call from a joined worker, in a frame or in a header", () => {
  const { header, frames } = serializeValue(new Float64Array(1));
  const popped = Uint8Array.of(...CALL.subarray(0, -1), 0x30, 0x4e, 0x2e); // POP, NONE, STOP
  const items = {
    "sub-headers": [{ serializer: "pickle", writeable: [] }],
    "frame-lengths": [1],
    "type-serialized": "list",
  };
  const refused = [
    new Serialized({ serializer: "pickle", writeable: [] }, [CALL]),
    new Serialized({ serializer: "pickle", writeable: [] }, [popped]),
    new Serialized({ "serializer": "msgpack", "is-collection": false, ...items }, [CALL]),
    new Serialized({ ...header, "sub-header": { pickle: true } }, [CALL]),
    new Pickled({ "pickled-obj": CALL }, []),
  ];
  for (const payload of refused) assertEquals(forwarded(payload).header["serializer"], "error");
  const typed = forwarded(new Serialized({ ...header, "type-serialized": CALL }, frames));
  assertEquals(typed.header["type-serialized"], header["type-serialized"]);
});

Deno.test("A message for Python has no map that Python would take for a placeholder", () => {
  for (const key of ["__Pickled__", "__Serialized__"]) {
    const message = [bytesPayload(CALL), { [key]: 2, other: 1 }];
    assertThrows(() => encodeMessage(message, { vet: vettedForPython }), Error, "as data");
  }
});
