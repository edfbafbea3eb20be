/** The start page: problems first, then the traffic of each resource. */

import type { VNode } from 'preact';
import { useContext, useEffect } from 'preact/hooks';
import { severity, stateOf } from '../../reports/diagnosis.ts';
import { diagnoseDisk, loadFullDisk } from '../../reports/full-disk.ts';
import { count } from '../../reports/units.ts';
import { FirstMessage } from '../access/first-message.tsx';
import { Create } from '../editing/resources.tsx';
import { NoneFound } from '../shared/access.tsx';
import { Await, Badge, Card, Heading, Table } from '../shared/layout.tsx';
import { currentQuery, href } from '../shared/location.ts';
import { PAGE_SIZE, Pager, Search } from '../shared/paging.tsx';
import { Session, useConnected, usePoll } from '../shared/polling.ts';
import { Scope } from '../shared/scope.ts';
import { client, permits, refresh } from '../shared/session.ts';
import { Advice, Findings } from './findings.tsx';
import { MEASURE_NAMES, MEASURES, Plots, Trend } from './plots.tsx';
import { loadSection, problemsIn, type Row, rank, type Section } from './resources.ts';
import { type Kind, type Survey, surveyOf } from './survey.ts';

/** Metrics make the service visit every stream, so they are polled less often. */
const SURVEY_EVERY = 5;

const TITLES = { streams: 'Streams', queues: 'Queues' };

type Surveys = Record<Kind, Survey> & { readonly isComplete: boolean };

/** Finds problems beyond the current page. */
function useSurvey(isEnabled: boolean): Surveys {
  const { data, error } = usePoll(
    async () => (isEnabled ? client.service.metrics() : ''),
    [isEnabled],
    SURVEY_EVERY,
  );
  const metrics = (error === undefined && data) || '';
  const [streams, queues] = [surveyOf('streams', metrics), surveyOf('queues', metrics)];
  const hasSuspects = streams.suspects.length + queues.suspects.length > 0;
  // Shows the first problems without waiting for the next poll.
  useEffect(() => {
    if (hasSuspects) refresh();
  }, [hasSuspects]);
  return { streams, queues, isComplete: /^varve_groups_not_shown 0$/m.test(metrics) };
}

/** What the verdict covers, or undefined if it covers everything (SPEC MO12). */
function coverageOf(
  sections: readonly Section[],
  survey: Surveys,
  isStart: boolean,
): string | undefined {
  if (isStart && sections.every(({ next }) => !next)) return undefined;
  const checked = sections.reduce((sum, one) => sum + one.checked.length, 0);
  if (!survey.isComplete) return `${count(checked)} checked; other pages may have problems.`;
  const others = (list: keyof Survey): number =>
    sections.flatMap((one) => survey[one.kind][list].filter((name) => !one.checked.includes(name)))
      .length;
  const rest =
    others('suspects') > 0
      ? `${count(others('suspects'))} of the others have unfinished messages`
      : 'the others had no unfinished messages at the last survey, but can have dead letters';
  return `${count(checked)} of ${count(checked + others('names'))} checked; ${rest}.`;
}

export function Overview({ only }: { only?: Kind }): VNode {
  const { prefix, after } = currentQuery();
  const isStart = !prefix && !after;
  const isSurveyed = useContext(Session).canMonitor && isStart;
  const survey = useSurvey(isSurveyed);
  const loaded = usePoll(
    async (signal) => {
      const kinds: Kind[] = only ? [only] : ['streams', 'queues'];
      const sections = await Promise.all(
        kinds.map((kind) => loadSection(kind, survey[kind].suspects.slice(0, PAGE_SIZE), signal)),
      );
      return {
        sections: sections.filter(({ rows }) => rows.length > 0),
        coverage: coverageOf(sections, survey, isStart),
      };
    },
    [prefix, after],
  );
  const what = only ?? 'streams or queues';
  const empty =
    isStart && only !== 'queues' ? (
      <FirstMessage what={what} />
    ) : (
      <p class="card empty">
        <NoneFound what={what} />
      </p>
    );
  return (
    <>
      <Heading title={only ? TITLES[only] : 'Overview'}>
        <Search />
        {only !== 'queues' && <Create kind="stream" />}
        {only !== 'streams' && <Create kind="queue" />}
      </Heading>
      <FullDisk />
      <Await value={loaded}>
        {({ sections, coverage }) =>
          sections.length === 0 ? (
            empty
          ) : (
            <>
              {!loaded.error && (
                <Attention rows={sections.flatMap(({ rows }) => rows)} coverage={coverage} />
              )}
              {sections.map((section) => (
                <Resources key={section.kind} {...section} />
              ))}
            </>
          )
        }
      </Await>
    </>
  );
}

function FullDisk(): VNode | null {
  const { data: disk } = usePoll(() => loadFullDisk(client), [], SURVEY_EVERY);
  if (!disk) return null;
  const { remedies = [], ...finding } = diagnoseDisk(disk);
  const status = {
    text: 'See what keeps the largest streams and queues',
    command: { action: 'status', names: [] },
  };
  return <Advice findings={[{ ...finding, remedies: [...remedies, status] }]} />;
}

function labelledLink({ name, link, label }: Pick<Row, 'name' | 'link' | 'label'>): VNode {
  return (
    <>
      <a href={link}>{name}</a> {label && <Badge>{label}</Badge>}
    </>
  );
}

function Attention({
  rows,
  coverage,
}: {
  rows: readonly Row[];
  coverage: string | undefined;
}): VNode {
  if (!useConnected())
    return <p class="notice warn">The service does not answer. What follows is out of date.</p>;
  const problems = problemsIn(rows).sort((a, b) => severity(b.findings) - severity(a.findings));
  if (problems.length === 0)
    return coverage ? (
      <p class="notice plain">No problem found: {coverage}</p>
    ) : (
      <p class="notice good">
        Nothing is stuck{permits.sight === 'some' && ' among the names that you may see'}.
      </p>
    );
  return (
    <Card title="Needs attention" tools={coverage && <span class="muted">{coverage}</span>}>
      <Table
        rows={problems}
        id={({ link, label }) => `${link} ${label}`}
        columns={[
          ['Where', labelledLink],
          [
            'Problem',
            ({ findings, path }) => (
              <Scope.Provider value={path ? { path } : {}}>
                <div class="row">
                  <Findings findings={findings} />
                  {path && findings.some(({ isRetrying }) => isRetrying) && (
                    <a href={href(path, path[0] === 'queues' ? {} : { status: 'ready' })}>
                      See their errors and keys
                    </a>
                  )}
                </div>
                <Advice findings={findings} />
              </Scope.Provider>
            ),
          ],
        ]}
      />
    </Card>
  );
}

const TONES = ['good', 'warn', 'bad'] as const;

function Resources({ kind, rows, totals, next }: Section): VNode {
  const isConnected = useConnected();
  return (
    <Card
      title={TITLES[kind]}
      tools={
        <span class="muted">
          Totals and {kind === 'streams' ? 'largest backlog' : 'oldest message'} of the rows below
        </span>
      }
    >
      <Plots kind={kind} samples={totals} />
      <Table
        rows={rows.toSorted((a, b) => rank(b) - rank(a))}
        id={({ link }) => link}
        columns={[
          ['Name', labelledLink],
          [
            'Status',
            (row) =>
              isConnected ? (
                <Badge tone={TONES[rank(row)]}>
                  {stateOf(row.problems.flatMap(({ findings }) => findings))}
                </Badge>
              ) : (
                <Badge>not checked</Badge>
              ),
          ],
          ...MEASURE_NAMES.map(
            (measure) =>
              [
                MEASURES[kind][measure].title,
                ({ samples }: Row) => <Trend kind={kind} samples={samples} measure={measure} />,
                'number',
              ] as const,
          ),
        ]}
      />
      <Pager path={[kind]} next={next} />
    </Card>
  );
}
