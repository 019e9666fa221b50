// Pickles, MessagePack and compressed values as text, which the server makes (see readable/layers.py).

import { perform } from "./wire.js";
import { h, fill, badge } from "./dom.js";
import { isBinary, bytesOf } from "./values.js";

// The server reads no more of a value.
export const MOST_BYTES = 256 * 1024;
// Texts that may have a layer: Base64, an old pickle, a message of Celery.
const MAY_BE_ENCODED = /^(g[A-F]|e[AFJN]|H4sI)[\w+/]{4}|^(\([dl]p\d|c[\w.]+\n|[\]}]q)|"body_encoding"/;

// Values are sent one after the other, so that the server serves its clients between them.
let lastRequest = Promise.resolve();

export function mayBeEncoded(value) {
  return isBinary(value) || (typeof value === "string" && MAY_BE_ENCODED.test(value));
}

// {layers, text, is_whole}, or null.  `isWanted` is asked when the value has its turn.
export function decoded(value, most, { isCut = false, isWanted = () => true } = {}) {
  const ask = () => {
    const isLong = (isBinary(value) ? value.b64 : value).length > MOST_BYTES && bytesOf(value).length > MOST_BYTES;
    const sent = isLong ? { b64: btoa(Array.from(bytesOf(value).subarray(0, MOST_BYTES), (byte) => String.fromCharCode(byte)).join("")) } : value;
    return perform({ decode: { value: sent, is_cut: isCut || isLong, most } });
  };
  const answered = lastRequest.then(() => (isWanted() ? ask() : null));
  lastRequest = answered.catch(() => null);  // the caller gets the error
  return answered;
}

export function layerBadges({ layers }) {
  return h("span", { className: "layers" }, layers.map((name) => badge(name)));
}

export function textOf({ text, is_whole: isWhole }) {
  return isWhole ? text : `${text} …`;
}

// An element with `plain`, which the readable form of the value replaces if it has one.
export function readableOr(value, plain) {
  if (!mayBeEncoded(value)) return plain;
  const place = h("span", {}, plain);
  // The element is in the page by the next frame, unless another key is shown by then.
  requestAnimationFrame(() => decoded(value, 1000, { isWanted: () => place.isConnected }).then(
    (found) => found && fill(place, layerBadges(found), h("span", { className: "readable" }, textOf(found))),
    (problem) => { place.title = problem.message; }));
  return place;
}
