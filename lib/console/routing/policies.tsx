/** Policies and operator policies. Each resource's own view shows their effect. */

import type { VNode } from 'preact';
import type { PolicyEntry } from '../../client/connect.ts';
import { Delete, Editor } from '../editing/editor.tsx';
import { policyEdit } from '../editing/edits.ts';
import { valueText } from '../shared/format.ts';
import { Await, Heading, Table, Tabs } from '../shared/layout.tsx';
import { Pager, Search, usePage } from '../shared/paging.tsx';
import { client, permits } from '../shared/session.ts';

const LINKS = { Policies: '#/policies', 'Operator policies': '#/policies/operator' };

export function Policies({ isOperator }: { isOperator: boolean }): VNode {
  const page = usePage(isOperator ? client.operatorPolicies : client.policies);
  const title = isOperator ? 'Operator policies' : 'Policies';
  return (
    <>
      <Heading title={title}>
        <Search />
        <PolicyEditor isOperator={isOperator} />
      </Heading>
      <Tabs
        label="Kind of policy"
        links={permits.maySeePolicies(true) ? LINKS : { Policies: LINKS.Policies }}
        current={LINKS[title]}
      />
      <Await value={page}>
        {({ items, next }) => (
          <div class="card">
            <Table
              rows={items}
              id={({ name }) => name}
              empty="No policies found. A policy applies settings to every name that matches its pattern."
              columns={[
                ['Name', ({ name }) => name],
                ['Pattern', ({ pattern }) => <code>{pattern}</code>],
                [
                  'Applies to',
                  ({ apply_to }) => apply_to.replaceAll('_', ' ').replaceAll(',', ', '),
                ],
                [
                  'Settings',
                  ({ definition }) =>
                    Object.entries(definition).map(([name, value]) => (
                      <div key={name}>
                        <code>
                          {name}: {valueText(value)}
                        </code>
                      </div>
                    )),
                ],
                ['Priority', ({ priority }) => priority, 'number'],
                [
                  'Action',
                  (policy) => (
                    <span class="row end tools">
                      <PolicyEditor isOperator={isOperator} current={policy} />
                      <Delete
                        name={policy.name}
                        resource={policyOf(isOperator, policy.name)}
                        isAllowed={mayChange(isOperator)}
                      >
                        Its settings stop applying to the resources that it matches.
                      </Delete>
                    </span>
                  ),
                  'number',
                ],
              ]}
            />
            <Pager next={next} />
          </div>
        )}
      </Await>
    </>
  );
}

function mayChange(isOperator: boolean): boolean {
  return permits.may(isOperator ? 'administrator' : 'policymaker');
}

function policyOf(isOperator: boolean, name: string) {
  return isOperator ? client.operatorPolicy(name) : client.policy(name);
}

function PolicyEditor({
  isOperator,
  current,
}: {
  isOperator: boolean;
  current?: PolicyEntry;
}): VNode {
  return (
    <Editor
      {...(current
        ? { label: 'Edit', confirm: 'Save', title: `Policy ${current.name}` }
        : { isNew: true, label: 'Create policy', title: 'New policy' })}
      operation={`put ${isOperator ? 'operator-' : ''}policies/{policy}`}
      main={['pattern', 'apply_to', 'definition.max-length', 'definition.max-age']}
      isAllowed={mayChange(isOperator)}
      edit={policyEdit((name) => policyOf(isOperator, name), current)}
    />
  );
}
