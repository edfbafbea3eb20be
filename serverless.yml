# Varve as functions over S3 and DynamoDB: see infra/README.md. In a clone, after `npm install`:
#   npx osls deploy --stage prod --region eu-west-1 --param log_days=90
service: varve
frameworkVersion: '4'
configValidationMode: error

plugins:
  - ./infra/plugin.cjs

provider:
  name: aws
  # nodejs26.x, except on an emulator.
  runtime: ${self:custom.settings.runtime}
  architecture: arm64
  region: ${file(infra/settings.cjs):region}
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
    VARVE_UNDELETE_DAYS: ${self:custom.settings.undelete_days}
    VARVE_INSECURE: '${self:custom.settings.insecure}'
  httpApi:
    name: varve-${sls:stage}
    payload: '2.0'
    disableDefaultEndpoint: false

custom:
  # The defaults, then --stages FILE, then each --param NAME=VALUE: see docs/reference/stage-settings.md.
  settings: ${file(infra/settings.cjs):settings}
  # Those that were given for this stage.
  stated: ${file(infra/settings.cjs):stated}
  scoped_api: ${file(infra/scoped-api.yml):${self:custom.settings.scoped_api}}
  url_access: ${file(infra/url-access.yml):${self:custom.settings.url_authorizer}}
  http_api: ${file(infra/http-api.yml):${self:custom.settings.http_api}}
  # Plain Retain would keep the empty bucket and table of a failed first deployment, which block the next one.
  deletion_policies:
    Retain: RetainExceptOnCreate
    Delete: Delete

# The plugin builds the bundles. Each function lists its own, and has those that load on first use.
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
