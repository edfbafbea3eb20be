/** `npm run bench -- --chart REPORT`: an SVG with one panel of bars for each comparison with peers. */
import { formatFigure } from './results.ts';

const RATE = 'messages/s';
const PANELS = [
  { title: 'Single publishes, 1 in flight', rows: /^single publishes .*, 1 in flight/ },
  { title: 'Single publishes, 64 in flight', rows: /^single publishes .*, 64 in flight/ },
  { title: 'publish() calls, 256 in flight', rows: /^client publish/ },
  { title: 'Publish to 100 followers', rows: /^publish to reader, 100/, figure: 'p99 ms' },
  { title: 'Batches of 1,000 × 1 KiB', rows: /^batches .*KiB, (.*)/ },
  { title: 'Catch-up of 1 KiB messages', rows: /^catch-up .*messages, (.*)/ },
];
const [WIDTH, LABEL_WIDTH, BAR_WIDTH, LINE] = [460, 170, 210, 22];

export function drawChart({ results }) {
  const panels = PANELS.map((panel) => drawPanel(panel, results));
  let top = 0;
  const groups = panels.map(({ markup }, index) => {
    const group = `<g transform="translate(${(index % 2) * WIDTH + 16} ${top + 26})">\n${markup}\n</g>`;
    if (index % 2 === 1) top += Math.max(panels[index - 1].height, panels[index].height) + 2 * LINE;
    return group;
  });
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${2 * WIDTH} ${top}" font-family="sans-serif" font-size="13" fill="#1f2328">
<title>Varve beside other servers that sync before acknowledging</title>
<rect width="100%" height="100%" fill="#fff"/>
${groups.join('\n')}
</svg>
`;
}

function drawPanel({ title, rows, figure = RATE }, results) {
  const bars = results
    .filter(
      ({ row, contender, figures }) =>
        rows.test(row) && figure in figures && !/^(?:bare|baseline)/.test(contender),
    )
    .map(({ row, contender, figures }) => {
      const isOurs = contender === 'varve';
      const form = rows.exec(row)[1]?.replace(/binary (?:by the|in) /, '');
      const label = isOurs ? ['Varve', form].filter(Boolean).join(', ') : contender;
      return { label, isOurs, value: figures[figure] };
    });
  const highest = Math.max(...bars.map(({ value }) => value));
  const unit = figure === RATE ? figure : `${figure}, lower is better`;
  const lines = bars.map(({ label, isOurs, value }, index) => {
    const [y, width] = [(index + 1) * LINE, Math.ceil((BAR_WIDTH * value) / highest)];
    return (
      `<text y="${y}">${label}</text>` +
      `<rect x="${LABEL_WIDTH}" y="${y - 12}" width="${width}" height="15" fill="${isOurs ? '#0969da' : '#8c959f'}"/>` +
      `<text x="${LABEL_WIDTH + width + 6}" y="${y}">${formatFigure(value)}</text>`
    );
  });
  const heading = `<text><tspan font-weight="bold">${title}</tspan> (${unit})</text>`;
  return { markup: [heading, ...lines].join('\n'), height: bars.length * LINE };
}
