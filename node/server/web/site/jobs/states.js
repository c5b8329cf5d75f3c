// states.js - the states of jobs, runs, steps and items, each with its color. Their order is that of the pages.

export const JOB_TONES = { dead: "bad", waiting: "grey", delayed: "violet", active: "blue", done: "good", canceled: "grey" };
export const RUN_TONES = { stopped: "warn", running: "blue", idle: "violet", pending: "grey", failed: "bad", done: "good", canceled: "grey" };
export const STEP_TONES = {
  running: "blue", backoff: "orange", ready: "grey", interrupted: "warn", sleeping: "violet", waiting: "pink",
  done: "good", failed: "bad", skipped: "grey", expired: "orange",
  locking: "pink", loading: "blue", mapping: "blue", registered: "grey", canceled: "grey",
};
export const ITEM_TONES = { done: "good", failed: "bad", canceled: "orange", open: "blue", pending: "grey" };
