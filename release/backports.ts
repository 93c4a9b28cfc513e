/** What belt uses of Node.js 22 and Node.js 20 lacks. The built program and library load this first, and only on Node.js 20. */
import "core-js/es/array/from-async.js";
import "core-js/es/iterator/index.js";
import "core-js/es/json/index.js";
import "core-js/es/map/group-by.js";
import "core-js/es/object/group-by.js";
import "core-js/es/promise/with-resolvers.js";
import "core-js/es/set/index.js";
import { X509Certificate } from "node:crypto";
import { setMaxListeners } from "node:events";

for (const end of ["validFrom", "validTo"] as const)
  Object.defineProperty(X509Certificate.prototype, `${end}Date`, {
    configurable: true,
    get(this: X509Certificate): Date {
      return new Date(this[end]);
    },
  });

// Later versions do not warn of a signal with more than ten listeners.
AbortSignal.prototype.addEventListener = function (
  this: AbortSignal,
  ...words: Parameters<EventTarget["addEventListener"]>
): void {
  setMaxListeners(0, this);
  EventTarget.prototype.addEventListener.apply(this, words);
};
