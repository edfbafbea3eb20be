/** Decides from the figures of steady-load.ts whether the stage could continue for ever. */

/** A count that grows with every publish would rise by 40% in the last hour. */
const STORED_GROWTH_MAX = 1.15;
/** Lag that grows steadily would be over three times that of the first hour. */
const LAG_GROWTH_MAX = 1.5;
/** Work can just miss a run of `maintain`. */
const RUN_SECONDS = 60;
/** The strictest alarm on late work. */
const ALARM_SECONDS = 120;
const BILL_ERROR_MAX = 0.15;

export function faultsOf(figures: Record<string, number>): string[] {
  const growth = (name: string) => figures[name] / figures[`${name}, earlier`];
  const late = figures['latest work s'];
  const billError = figures['dollars/hour, estimated'] / figures['dollars/hour'] - 1;
  const holds = {
    'collection did not cycle twice': figures.collections >= 2,
    'nothing was cancelled': figures.cancelled > 0,
    'a function failed': figures.errors === 0,
    'table items grow': growth('items') <= STORED_GROWTH_MAX,
    'objects grow': growth('objects') <= STORED_GROWTH_MAX,
    'expired objects remain': figures['expired objects left'] === 0,
    'lag grows': ['events', 'batches', 'delayed'].every(
      (name) => growth(`${name} p99 ms`) <= LAG_GROWTH_MAX,
    ),
    'late work grows':
      late <= Math.min(figures['latest work s, earlier'] + RUN_SECONDS, ALARM_SECONDS),
    'varve cost is wrong': Math.abs(billError) <= BILL_ERROR_MAX,
  };
  return Object.keys(holds).filter((fault) => !holds[fault]);
}
