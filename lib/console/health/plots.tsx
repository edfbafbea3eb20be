/** Rate, size and lag over time. */
import type { VNode } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import UPlot from 'uplot';
import { bytes, count, duration } from '../../reports/units.ts';
import { time } from '../shared/format.ts';
import { useEvent } from '../shared/polling.ts';
import type { Sample } from './history.ts';
import type { Kind } from './survey.ts';

export const MEASURES = {
  streams: {
    rate: { title: 'Published per second', format: count },
    acks: { title: 'Acked per second', format: count },
    size: { title: 'Size', format: bytes },
    lag: { title: 'Backlog', format: count },
  },
  queues: {
    rate: { title: 'Published per second', format: count },
    acks: { title: 'Acked or removed per second', format: count },
    size: { title: 'Depth', format: count },
    lag: {
      title: 'Oldest message',
      format: (ms: number | null | undefined) => (typeof ms === 'number' ? duration(ms) : '–'),
    },
  },
};
export const MEASURE_NAMES = ['rate', 'acks', 'size', 'lag'] as const;
const DARK = matchMedia('(prefers-color-scheme: dark)');
const HEIGHT = 120;

interface Props {
  samples: readonly Sample[];
  kind: Kind;
  measure: (typeof MEASURE_NAMES)[number];
}

export function Plots(props: Omit<Props, 'measure'>): VNode {
  return (
    <div class="plots">
      {MEASURE_NAMES.map((measure) => (
        <Plot key={measure} {...props} measure={measure} />
      ))}
    </div>
  );
}

/** Until then, a chart would say no more than the figure beside it. */
function hasChanged(values: readonly number[]): boolean {
  return new Set(values).size > 1;
}

function Plot({ samples, kind, measure }: Props): VNode {
  const { title, format } = MEASURES[kind][measure];
  const host = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot>(null);
  const [hovered, setHovered] = useState<number | null>(null);
  const theme = useEvent(DARK, 'change');
  const isDrawn = hasChanged(samples.flatMap((one) => one[measure] ?? []));
  useLayoutEffect(() => {
    const element = host.current;
    if (!element) return;
    const hooks = { setCursor: [({ cursor }: UPlot) => setHovered(cursor.idx ?? null)] };
    const chart = new UPlot({ ...plotOptions(element, format), hooks }, [[], []], element);
    const resize = new ResizeObserver(() =>
      chart.setSize({ width: element.clientWidth, height: HEIGHT }),
    );
    resize.observe(element);
    plot.current = chart;
    return () => {
      resize.disconnect();
      chart.destroy();
      plot.current = null;
    };
  }, [measure, theme, isDrawn]);
  useLayoutEffect(
    () =>
      plot.current?.setData([
        samples.map(({ seconds }) => seconds),
        samples.map((one) => one[measure]),
      ]),
    [samples, measure, theme, isDrawn],
  );
  return (
    <figure class={`card ${measure}`}>
      <figcaption>
        <span class="muted">{title}</span>
        <strong>{format(samples.at(hovered ?? -1)?.[measure])}</strong>
      </figcaption>
      {isDrawn && <div ref={host} class="plot" role="img" aria-label={`${title} over time`} />}
    </figure>
  );
}

function plotOptions(element: HTMLElement, format: (value: number) => string): UPlot.Options {
  const color = (name: string) => getComputedStyle(element).getPropertyValue(name);
  const axis = {
    stroke: color('--muted'),
    font: '11px system-ui, sans-serif',
    ticks: { show: false },
  };
  const incrs = Array.from({ length: 50 }, (_, power) => 2 ** power);
  return {
    width: element.clientWidth,
    height: HEIGHT,
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: {
      x: {
        range: ({ data: [times] }) => [
          Math.min(times[0] ?? 0, (times[times.length - 1] ?? 0) - 30),
          times[times.length - 1] ?? 0,
        ],
      },
      y: {
        range: (_plot, min, max) => [
          Math.min(min * 1.15, 0),
          Math.max(max * 1.15, format === MEASURES.queues.lag.format ? 4_000 : 2),
        ],
      },
    },
    axes: [
      {
        ...axis,
        size: 22,
        space: 80,
        grid: { show: false },
        values: (_, ticks) => ticks.map((tick) => time(tick * 1_000).slice(11)),
      },
      {
        ...axis,
        size: 62,
        space: 22,
        ...(format === bytes && { incrs }),
        grid: { stroke: color('--line'), width: 1 },
        values: (_, ticks) => ticks.map(format),
      },
    ],
    series: [
      {},
      {
        stroke: color('--series'),
        fill: `${color('--series')}22`,
        width: 2,
        points: { show: ({ data }) => data[0].length < 3 },
      },
    ],
  };
}

/** The latest value next to a sparkline. */
export function Trend({ samples, kind, measure }: Props): VNode {
  const values = samples.slice(-30).flatMap((one) => one[measure] ?? []);
  const bottom = Math.min(...values, 0);
  const top = Math.max(...values, 1);
  const points = values.map(
    (value, index) =>
      `${(60 * index) / Math.max(values.length - 1, 1)},${17 - (16 * (value - bottom)) / (top - bottom)}`,
  );
  return (
    <span class={`trend ${measure}`}>
      {MEASURES[kind][measure].format(samples.at(-1)?.[measure])}
      <svg viewBox="0 0 60 18" aria-hidden="true">
        {hasChanged(values) && <polyline points={points.join(' ')} />}
      </svg>
    </span>
  );
}
