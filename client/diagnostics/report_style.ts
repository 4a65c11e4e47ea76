/**
 * The style sheet of the performance report.
 *
 * @module
 */

/** The report's CSS. */
export const STYLE = `
:root { color-scheme: light dark; font: 15px/1.45 system-ui, sans-serif; --line: light-dark(#ddd, #444) }
body { margin: 2rem auto; padding: 0 1rem; max-width: 80rem }
h1, h2 { font-weight: 600; line-height: 1.2 } h2 { margin-top: 2.5rem }
dl { display: grid; grid-template-columns: max-content 1fr; gap: .2rem 1.5rem } dt { opacity: .7 } dd { margin: 0 }
svg { width: 100%; border: 1px solid var(--line); display: block } svg.spark { width: 10rem; border: 0 }
rect { fill: var(--c) }
polyline { fill: none; stroke: var(--c); stroke-width: 1.5; vector-effect: non-scaling-stroke }
.wide { overflow-x: auto } table { border-collapse: collapse; font-variant-numeric: tabular-nums }
th, td { text-align: left; padding: .25rem 1rem .25rem 0; border-bottom: 1px solid var(--line); white-space: nowrap }
th { opacity: .7; font-weight: 500 }
.legend span { margin-right: 1.2em; display: inline-block }
.legend span::before { content: ""; display: inline-block; width: .8em; height: .8em; margin-right: .4em;
  background: var(--c) }
.p0 { --c: #4477aa } .p1 { --c: #66ccee } .p2 { --c: #228833 } .p3 { --c: #ccbb44 } .p4 { --c: #aa3377 }
.p5 { --c: #77aadd } .p6 { --c: #44bb99 } .p7 { --c: #aaaa00 } .p8 { --c: #99ddff } .p9 { --c: #bbcc33 }
.p10 { --c: #8877bb } .p11 { --c: #999933 }
.transfer { --c: #ee6677 } .disk-read, .disk-write { --c: #ee8866 } .deserialize { --c: #bbbbbb }
.error { --c: light-dark(#000, #fff) }
.process { --c: #4477aa } .managed { --c: #228833 } .spilled { --c: #ee8866 }
`;
