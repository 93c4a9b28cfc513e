import {
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate,
} from "node:crypto";
import type { Clock } from "../util/async/clock.ts";
import { BeltError } from "../util/errors.ts";
import { Secret } from "../util/secret.ts";
import { pemBlocks } from "../util/text/pem.ts";
import { type Authority, type Credential, withoutKey } from "./authority.ts";
import { bits, type Der, decode, encode, integer, oid, partsOf, sequence, set, tagged, time, utf8 } from "./der.ts";
import * as extensions from "./extensions.ts";
import { extensionsField } from "./extensions.ts";
import { clientCertificateFault, readCertificate, serverCertificateFits } from "./fits.ts";

const minuteMs = 60_000;
const dayMs = 24 * 60 * minuteMs;

/** A machine's clock may be behind ours, and it would refuse a certificate from the future. */
const backdatedMs = 5 * minuteMs;

/** Replacing the authority affects every machine and operator, so it outlives the cluster's hardware. */
const authorityDays = 3650;

/**
 * A leaf certificate is cheap to replace and cannot be revoked, so a stolen one must expire by itself; a year allows for rare
 * maintenance.
 */
const leafDays = 365;

/** A new authority, with the key that its owner must keep: PKCS #8, PEM. */
export interface NewAuthority extends Authority {
  readonly keyPem: Secret;
}

/** Creates a cluster's certificate authority: a new P-256 key, and a self-signed certificate for ten years. */
export function createAuthority(options: { readonly commonName: string; readonly clock: Clock }): NewAuthority {
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const now = options.clock.now();
  const certificatePem = signCertificate(
    {
      subject: nameOf(options.commonName),
      issuer: nameOf(options.commonName),
      publicKey,
      // If this clock is ahead, the authority is valid all the same once the clock is right.
      notBefore: new Date(now - authorityDays * dayMs),
      notAfter: new Date(now + authorityDays * dayMs),
      extensions: [
        extensions.authorityConstraints(),
        extensions.authorityKeyUsage(),
        extensions.subjectKeyId(publicKey),
        extensions.authorityKeyId(publicKey),
      ],
    },
    privateKey,
  );
  const keyPem = new Secret(pkcs8(privateKey));
  return { ...loadAuthority(certificatePem, keyPem, options.clock), keyPem };
}

/** When {@link createAuthority} made a certificate, in milliseconds since the epoch; `undefined` if it is not valid. */
export function createdMs(certificatePem: string): number | undefined {
  const end = readCertificate(certificatePem)?.validToDate;
  return end && end.getTime() - authorityDays * dayMs;
}

/**
 * Loads a stored authority; without its key it cannot issue certificates.
 *
 * @throws BeltError `state.damaged` if the certificate is not an authority's, or the key does not match.
 */
export function loadAuthority(certificatePem: string, keyPem: Secret | undefined, clock: Clock): Authority {
  const [first = certificatePem, ...later] = pemBlocks(certificatePem);
  const issuer: Issuer = { ...readPair(first, keyPem), clock };
  const newest = later.map((pem): Issuer => ({ ...readPair(pem, keyPem), clock })).at(-1) ?? issuer;
  const { certificate, privateKey } = issuer;
  return {
    certificatePem,
    canIssue: privateKey !== undefined,
    endMs: certificate.validToDate.getTime(),
    issueServer: (names, addresses) =>
      issue(issuer, names[0] ?? addresses[0] ?? "server", [
        extensions.tlsUsage("server"),
        extensions.alternativeNames(names, addresses),
      ]),
    issueClient: (commonName, days) => issue(newest, commonName, [extensions.tlsUsage("client")], days),
    sign: (text) => {
      if (!privateKey) throw withoutKey();
      return sign("sha256", Buffer.from(text), privateKey).toString("base64");
    },
    clientFault: (pem, key, days) =>
      clientCertificateFault(pem, key, newest.certificate, { untilMs: clock.now() + days * dayMs, nowMs: clock.now() }),
    accepts: (pem, names, addresses, days) =>
      serverCertificateFits(pem, certificate, {
        names,
        addresses,
        untilMs: clock.now() + days * dayMs,
        nowMs: clock.now(),
      }),
  };
}

interface Issuer {
  readonly certificate: X509Certificate;
  readonly privateKey: KeyObject | undefined;
  readonly clock: Clock;
}

function issue(issuer: Issuer, subject: string, special: readonly Der[], days = leafDays): Credential {
  if (issuer.privateKey === undefined) throw withoutKey();
  const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  const now = issuer.clock.now();
  const certificatePem = signCertificate(
    {
      subject: nameOf(subject),
      issuer: subjectOf(issuer.certificate),
      publicKey,
      notBefore: new Date(now - backdatedMs),
      // No certificate is valid for longer than its issuer's.
      notAfter: new Date(Math.min(now + days * dayMs, issuer.certificate.validToDate.getTime())),
      extensions: [
        extensions.leafConstraints(),
        extensions.leafKeyUsage(),
        extensions.subjectKeyId(publicKey),
        extensions.authorityKeyId(issuer.certificate.publicKey),
        ...special,
      ],
    },
    issuer.privateKey,
  );
  return { certificatePem, keyPem: new Secret(pkcs8(privateKey)) };
}

function readPair(certificatePem: string, keyPem: Secret | undefined): Pick<Issuer, "certificate" | "privateKey"> {
  const damaged = (what: string, cause?: unknown): BeltError =>
    new BeltError("state.damaged", `cannot use the cluster's certificate authority: ${what}`, {
      hint: "Restore keys/ca.pem and keys/ca-key.pem from a copy of the cluster's folder, or replace the authority: belt rotate ca --revoke-now",
      cause,
    });
  try {
    const certificate = new X509Certificate(certificatePem);
    const [first = keyPem?.reveal(), ...others] = pemBlocks(keyPem?.reveal() ?? "");
    const keys = first === undefined ? [] : [first, ...others].map((pem) => createPrivateKey(pem));
    const privateKey = keys.find((key) => createPublicKey(key).equals(certificate.publicKey));
    if (!certificate.ca) throw damaged("its certificate is not an authority's");
    if (keyPem && !privateKey) throw damaged("its key belongs to another certificate");
    return { certificate, privateKey };
  } catch (cause) {
    if (cause instanceof BeltError) throw cause;
    throw damaged("its certificate or key is not valid", cause);
  }
}

function pkcs8(key: KeyObject): string {
  return key.export({ type: "pkcs8", format: "pem" }).toString();
}

/** The content of a certificate. */
export interface CertificateRequest {
  /** From {@link nameOf} or {@link subjectOf}. */
  readonly subject: Der;
  readonly issuer: Der;
  readonly publicKey: KeyObject;
  readonly notBefore: Date;
  readonly notAfter: Date;
  readonly extensions: readonly Der[];
}

const ecdsaWithSha256 = "1.2.840.10045.4.3.2";
const organization = "2.5.4.10";
const commonName = "2.5.4.3";

/**
 * An X.509 v3 certificate (RFC 5280) signed with the issuer's P-256 key, as PEM. node-forge encodes the part to be signed,
 * because it does not support elliptic curves itself; node:crypto signs.
 */
export function signCertificate(request: CertificateRequest, issuerKey: KeyObject): string {
  const algorithm = sequence(oid(ecdsaWithSha256));
  const toBeSigned = sequence(
    tagged(0, integer(Uint8Array.of(2))), // version 3 is written as 2
    integer(serialNumber()),
    algorithm,
    request.issuer,
    sequence(time(request.notBefore), time(request.notAfter)),
    request.subject,
    decode(extensions.spkiOf(request.publicKey)),
    extensionsField(request.extensions),
  );
  const signature = sign("sha256", encode(toBeSigned), issuerKey);
  return pem(encode(sequence(toBeSigned, algorithm, bits(signature))));
}

/**
 * A distinguished name. The common name is cut to the 64 characters that X.520 allows; clients check a server's alternative names
 * instead.
 */
export function nameOf(common: string): Der {
  const attribute = (id: string, value: string): Der => set(sequence(oid(id), utf8(value)));
  return sequence(attribute(organization, "beltkit"), attribute(commonName, common.slice(0, 64)));
}

/** The exact bytes of a certificate's subject, which its leaf certificates must name as their issuer. */
export function subjectOf(certificate: X509Certificate): Der {
  const [toBeSigned] = partsOf(decode(certificate.raw));
  const subject = toBeSigned === undefined ? undefined : partsOf(toBeSigned)[5];
  if (subject === undefined) throw new BeltError("internal", "a certificate without a subject cannot issue others");
  return subject;
}

/** 16 random bytes: positive, and never shorter, since the first byte is between 0x40 and 0x7f. */
function serialNumber(): Uint8Array {
  const bytes = randomBytes(16);
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return bytes;
}

function pem(der: Buffer): string {
  const lines = der.toString("base64").match(/.{1,64}/g) ?? [];
  return `-----BEGIN CERTIFICATE-----\n${lines.join("\n")}\n-----END CERTIFICATE-----\n`;
}
