# Varve as functions over S3 and DynamoDB: see infra/README.md.
service: varve
frameworkVersion: '4'
configValidationMode: error

plugins:
  - ./infra/plugin.mjs

provider:
  name: aws
  runtime: nodejs24.x
  architecture: arm64
  region: ${opt:region, 'us-east-1'}
  stage: ${opt:stage, 'dev'}
  logRetentionInDays: ${self:custom.settings.log_days}
  versionFunctions: false
  tags:
    varve-stage: ${sls:stage}
  environment:
    VARVE_BUCKET: !Ref Bucket
    VARVE_TABLE: !If [ServesOtherTable, '${self:custom.settings.serving_table}', !Ref Table]
    VARVE_DELIVER_FUNCTION: varve-${sls:stage}-deliver
    VARVE_PUSH_FUNCTION: varve-${sls:stage}-push
    VARVE_PUSH_FUNCTIONS: ${self:custom.settings.push_functions}
    VARVE_PUSH_ALLOW: ${self:custom.settings.push_allow}
    VARVE_PUSH_INVOCATIONS: ${self:custom.settings.push_invocations}
    VARVE_PUSH_HOSTS: ${self:custom.settings.push_hosts}
    VARVE_FUNCTION_WAIT_MAX: ${self:custom.settings.function_wait_max}
    VARVE_FUNCTION_FOLLOW_MAX: ${self:custom.settings.function_follow_max}
    VARVE_AUTO_EXPRESS: '${self:custom.settings.auto_express}'
    VARVE_TABLE_WRITE_UNITS: ${self:custom.settings.table_write_units}
    VARVE_INSECURE: '${self:custom.settings.insecure}'
  httpApi:
    name: varve-${sls:stage}
    payload: '2.0'
    disableDefaultEndpoint: false

custom:
  stages: ${file(infra/stages.yml)}
  settings:
    memory_mb: ${param:memory_mb, self:custom.stages.${sls:stage}.memory_mb, self:custom.stages.default.memory_mb}
    maintain_memory_mb: ${param:maintain_memory_mb, self:custom.stages.${sls:stage}.maintain_memory_mb, self:custom.stages.default.maintain_memory_mb, 1769}
    function_wait_max: ${self:custom.stages.${sls:stage}.function_wait_max, self:custom.stages.default.function_wait_max}
    function_follow_max: ${self:custom.stages.${sls:stage}.function_follow_max, self:custom.stages.default.function_follow_max}
    dashboard: ${param:dashboard, self:custom.stages.${sls:stage}.dashboard, self:custom.stages.default.dashboard}
    http_api: ${param:http_api, self:custom.stages.${sls:stage}.http_api, self:custom.stages.default.http_api}
    scoped_api: ${param:scoped_api, self:custom.stages.${sls:stage}.scoped_api, self:custom.stages.default.scoped_api, 'disabled'}
    log_days: ${self:custom.stages.${sls:stage}.log_days, self:custom.stages.default.log_days}
    deletion_policy: ${self:custom.stages.${sls:stage}.deletion_policy, self:custom.stages.default.deletion_policy}
    deletion_protection: ${self:custom.stages.${sls:stage}.deletion_protection, self:custom.stages.default.deletion_protection}
    undelete_days: ${param:undelete_days, self:custom.stages.${sls:stage}.undelete_days, self:custom.stages.default.undelete_days}
    tls_only: ${self:custom.stages.${sls:stage}.tls_only, self:custom.stages.default.tls_only}
    schedules: ${self:custom.stages.${sls:stage}.schedules, self:custom.stages.default.schedules}
    insecure: ${self:custom.stages.${sls:stage}.insecure, self:custom.stages.default.insecure}
    handler: ${self:custom.stages.${sls:stage}.handler, self:custom.stages.default.handler}
    invoke_mode: ${self:custom.stages.${sls:stage}.invoke_mode, self:custom.stages.default.invoke_mode}
    url_authorizer: ${param:url_authorizer, self:custom.stages.${sls:stage}.url_authorizer, self:custom.stages.default.url_authorizer}
    serving_table: ${self:custom.stages.${sls:stage}.serving_table, self:custom.stages.default.serving_table}
    push_functions: ${param:push_functions, self:custom.stages.${sls:stage}.push_functions, self:custom.stages.default.push_functions, ''}
    push_allow: ${param:push_allow, self:custom.stages.${sls:stage}.push_allow, self:custom.stages.default.push_allow, ''}
    push_hosts: ${param:push_hosts, self:custom.stages.${sls:stage}.push_hosts, self:custom.stages.default.push_hosts, ''}
    push_invocations: ${param:push_invocations, self:custom.stages.${sls:stage}.push_invocations, self:custom.stages.default.push_invocations, 100}
    push_memory_mb: ${param:push_memory_mb, self:custom.stages.${sls:stage}.push_memory_mb, self:custom.stages.default.push_memory_mb, 512}
    auto_express: ${param:auto_express, self:custom.stages.${sls:stage}.auto_express, self:custom.stages.default.auto_express, 'true'}
    table_read_units: ${param:table_read_units, self:custom.stages.${sls:stage}.table_read_units, self:custom.stages.default.table_read_units, 0}
    table_write_units: ${param:table_write_units, self:custom.stages.${sls:stage}.table_write_units, self:custom.stages.default.table_write_units, 0}
    push_backlog_seconds: ${param:push_backlog_seconds, self:custom.stages.${sls:stage}.push_backlog_seconds, self:custom.stages.default.push_backlog_seconds, 900}
    backlog_metrics: ${param:backlog_metrics, self:custom.stages.${sls:stage}.backlog_metrics, self:custom.stages.default.backlog_metrics, ''}
    vpc_subnets: ${param:vpc_subnets, self:custom.stages.${sls:stage}.vpc_subnets, self:custom.stages.default.vpc_subnets, ''}
    vpc_security_groups: ${param:vpc_security_groups, self:custom.stages.${sls:stage}.vpc_security_groups, self:custom.stages.default.vpc_security_groups, ''}
    kms_key: ${param:kms_key, self:custom.stages.${sls:stage}.kms_key, self:custom.stages.default.kms_key, ''}
    permissions_boundary: ${param:permissions_boundary, self:custom.stages.${sls:stage}.permissions_boundary, self:custom.stages.default.permissions_boundary, ''}
    upgrade: ${param:upgrade, self:custom.stages.${sls:stage}.upgrade, self:custom.stages.default.upgrade, 'true'}
    check_layout: ${param:check_layout, 'true'}
  scoped_api: ${file(infra/scoped-api.yml):${self:custom.settings.scoped_api}}
  url_access: ${file(infra/url-access.yml):${self:custom.settings.url_authorizer}}
  http_api: ${file(infra/http-api.yml):${self:custom.settings.http_api}}
  # Plain Retain would keep the empty bucket and table of a failed first deployment, which block the next one.
  deletion_policies:
    Retain: RetainExceptOnCreate
    Delete: Delete

# `npm run build` writes the bundles. Each function lists its own, and has those that load on first use.
package:
  individually: true
  excludeDevDependencies: false
  patterns: ['!**', 'dist/NOTICES.txt', 'dist/late/*.cjs']

functions:
  - ${file(infra/functions.yml)}
  - ${self:custom.http_api.functions}
  - ${self:custom.scoped_api.functions}

resources:
  - Conditions:
      HasPushFunctions: !Not [!Equals ['${self:custom.settings.push_functions}', '']]
  - ${file(infra/storage.yml)}
  - ${file(infra/tables.yml)}
  - ${file(infra/permissions.yml)}
  - ${file(infra/alarms.yml)}
  - ${self:custom.http_api.monitoring}
  - ${self:custom.scoped_api.resources}
  - ${file(infra/dashboard.yml):${self:custom.settings.dashboard}}
