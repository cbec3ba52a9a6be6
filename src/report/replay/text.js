"use strict";
// The page's data, and helpers that insert text.
const data = JSON.parse(document.getElementById("data").textContent);
const $ = (id) => document.getElementById(id);
const make = (tag, className, text) => {
  const element = document.createElement(tag);
  if (className) element.className = className;
  if (text !== undefined) element.textContent = text;
  return element;
};
const count = (n) => n.toLocaleString("en-US");
const counted = (n, noun) => count(n) + " " + noun + (n === 1 ? "" : "s");
const two = (n) => String(n).padStart(2, "0");
// Drops what is below a millisecond, as the times in a report's chains do.
const clock = (moment) => {
  const millis = Math.floor(Math.round(moment * 1e6) / 1000);
  const whole = Math.floor(millis / 1000), h = Math.floor(whole / 3600), m = Math.floor(whole / 60) % 60, s = whole % 60;
  return (h ? h + ":" + two(m) : m) + ":" + two(s) + "." + String(millis % 1000).padStart(3, "0");
};
// Rounds as `format_duration` does.
const duration = (seconds) => {
  const millis = Math.round(seconds * 1000);
  if (millis < 100) return millis ? millis + " ms" : "under 1 ms";
  if (millis < 9950) return (millis / 1000).toFixed(1) + " s";
  const whole = Math.round(seconds), minutes = Math.floor(whole / 60), rest = whole % 60;
  if (!minutes) return rest + " s";
  if (minutes < 60) return minutes + " min" + (rest ? " " + two(rest) + " s" : "");
  return Math.floor(minutes / 60) + " h " + two(minutes % 60) + " min";
};
const set = (element, key, value) => { if (element[key] !== value) element[key] = value; };
const choice = (value, words) => Object.assign(make("option", "", words), { value });
// Like `make`, but sets what the text has in backticks as code.
const prose = (tag, className, text) => {
  const element = make(tag, className), parts = text.split("`");
  element.append(...(parts.length % 2 ? parts.map((part, place) => (place % 2 ? make("code", "", part) : part)) : [text]));
  return element;
};
const severityBadge = (finding) => {
  const label = finding.accepted && finding.severity !== "warning" ? "accepted" : finding.severity;
  return make("span", "severity " + label, label);
};
