module example.com/signed-publish

go 1.25

require github.com/aws/aws-sdk-go-v2 v1.51.1

require github.com/aws/smithy-go v1.31.2 // indirect
