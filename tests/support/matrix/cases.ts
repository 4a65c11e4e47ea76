/** The cases of the matrix: their product, what is expected of each, and a pairwise choice. */

import { KINDS, LINKS, PARTIES, REFUSAL_SEEN_BY, VERSIONS } from "./expected.ts";
import { type End, type Holding, isElsewhere, isOurs, type Kind, type Party } from "./kind.ts";
import { KEY_TYPES, type KeyType } from "./pki.ts";

/** One case. */
export interface Case {
  /** What the odd end holds. */
  readonly kind: Kind;
  /** Which end that is. */
  readonly odd: End;
  /** Who is at each end. */
  readonly parties: Readonly<Record<End, Party>>;
  /** What each end is. */
  readonly roles: Readonly<Record<End, "client" | "scheduler" | "worker">>;
  /** TLS version of both ends. */
  readonly version: "1.2" | "1.3";
  /** Kind of all keys. */
  readonly key: KeyType;
}

/** What must become of one end. */
export interface Expected {
  /** `idle`: nobody came, since the other end did not start. */
  readonly how: "linked" | "refused" | "start" | "idle";
  /** What it says. */
  readonly text: RegExp;
}

/** Both ends. */
export const ENDS: readonly End[] = ["dialler", "listener"];

/** The whole product, without what can't be. */
export function allCases(python: boolean): readonly Case[] {
  const cases: Case[] = [];
  for (const kind of KINDS) {
    for (const [dialler, listener] of PARTIES) {
      if (!python && (dialler === "python" || listener === "python")) continue;
      for (const odd of ENDS) {
        for (const [dials, listens] of LINKS) {
          for (const version of VERSIONS) {
            for (const key of KEY_TYPES) {
              const parties = { dialler, listener };
              const party = parties[odd];
              const other = parties[odd === "dialler" ? "listener" : "dialler"];
              if (kind.not?.({ party, other, end: odd, key }) === true) continue;
              const one = { kind, odd, parties, roles: { dialler: dials, listener: listens }, version, key };
              if (isLibrary(one) || isForPrograms(one)) cases.push(one);
            }
          }
        }
      }
    }
  }
  return cases;
}

/** Whether programs are at the ends. */
export function isProgram({ parties }: Case): boolean {
  return parties.dialler === "program";
}

/** Whether the ends are anything but programs. */
export function isLibrary(one: Case): boolean {
  return !isProgram(one);
}

/** A program takes a moment to start: not every combination is worth it. */
function isForPrograms({ kind, odd, roles, version, key }: Case): boolean {
  if (roles.listener !== "scheduler" || version !== "1.3" || key !== "ec") return false;
  // Nobody dials a scheduler that does not start.
  return kind.start === undefined || odd === "dialler" || roles.dialler === "client";
}

/** With TLS 1.3, Bun's alert does not say what is wrong with a certificate. */
const TOLD_BY_BUN = "was refused by the peer at .*: it found no acceptable certificate";

/** What must happen, by the table of facts. */
export function expectedOf({ kind, odd, parties, version }: Case): Readonly<Record<End, Expected>> {
  const judge: End = odd === "dialler" ? "listener" : "dialler";
  const [holder, verifier] = [parties[odd], parties[judge]];
  const both = (ofOdd: Expected, ofJudge: Expected): Readonly<Record<End, Expected>> =>
    odd === "dialler" ? { dialler: ofOdd, listener: ofJudge } : { dialler: ofJudge, listener: ofOdd };
  const start = (holder === "program" ? kind.usage : undefined) ?? kind.start;
  if (start !== undefined && isOurs(holder)) {
    return both({ how: "start", text: start }, { how: "idle", text: /^$/ });
  }
  if (kind.refused === undefined) {
    const text = (party: Party): RegExp => {
      if (party === "program") {
        return /^TLSv1\.3$|^Security +TLSv1\.3, |^Register|^Registered to: +tls:\/\//m;
      }
      return party !== "openssl" && party !== "deno" ? new RegExp(`^TLSv${version}$`) : /./;
    };
    return both({ how: "linked", text: text(holder) }, { how: "linked", text: text(verifier) });
  }
  const told = verifier === "bun"
    ? new RegExp(`${kind.refused.told.source}|${TOLD_BY_BUN}`)
    : kind.refused.told;
  return both(
    { how: "refused", text: isOurs(holder) ? told : REFUSAL_SEEN_BY[holder] },
    { how: "refused", text: wordsOf(kind, verifier, odd) },
  );
}

function wordsOf({ refused }: Kind, verifier: Party, odd: End): RegExp {
  if (refused === undefined) return /never/;
  if (verifier === "deno") return refused.deno;
  if (isElsewhere(verifier)) {
    return refused.elsewhere ??
      (refused.ours instanceof RegExp ? refused.ours : seenByDialler(refused.ours.dialler));
  }
  if (!isOurs(verifier)) return refused.openssl;
  return refused.ours instanceof RegExp ? refused.ours : refused.ours[odd];
}

/** A dialler on Node or Bun sees the certificate, as a listener does, and says the same of it. */
function seenByDialler({ source }: RegExp): RegExp {
  return new RegExp(source.replace("^TLS connection with the peer at", "TLS connection with"));
}

/** What the odd end holds. */
export function holdingOf({ holds }: Kind, odd: End): Holding {
  return "dialler" in holds ? holds[odd] : holds;
}

/** In words. */
export function titleOf({ kind, odd, parties, roles, version, key }: Case): string {
  const end = (which: End): string =>
    `${parties[which]} ${roles[which]}${which === odd ? ` (${kind.name})` : ""}`;
  return `${end("dialler")} -> ${end("listener")}, TLS ${version}, ${key}`;
}

/**
 * A choice in which every two values that occur together in a case occur together.
 *
 * @param done Cases that were run before, whose pairs need not occur again.
 */
export function pairwise(cases: readonly Case[], done: readonly Case[] = []): readonly Case[] {
  const pairs = new Map(cases.map((one) => [one, pairsOf(one)]));
  const missing = new Set([...pairs.values()].flat()).difference(new Set(done.flatMap(pairsOf)));
  const chosen: Case[] = [];
  // A case only loses new pairs, so one that had too few when it was last counted need not be counted again.
  const counted = new Map<Case, number>();
  while (missing.size > 0) {
    let [best, most] = [cases[0], 0];
    for (const [one, its] of pairs) {
      if ((counted.get(one) ?? Infinity) <= most) continue;
      let news = 0;
      for (const pair of its) if (missing.has(pair)) news++;
      counted.set(one, news);
      if (news > most) [best, most] = [one, news];
    }
    if (best === undefined) break;
    chosen.push(best);
    for (const pair of pairs.get(best) ?? []) missing.delete(pair);
    pairs.delete(best);
  }
  return chosen;
}

/** The choice that `deno task test integration` runs, which needs no Python. */
export function testedCases(): readonly Case[] {
  return pairwise(allCases(false).filter(isLibrary));
}

function pairsOf({ kind, odd, parties, roles, version, key }: Case): readonly string[] {
  const values = [
    kind.name,
    `odd ${odd}`,
    `${parties.dialler}-${parties.listener}`,
    `${roles.dialler}>${roles.listener}`,
    version,
    key,
  ];
  return values.flatMap((one, at) => values.slice(at + 1).map((other) => `${one}|${other}`));
}
