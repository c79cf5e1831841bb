// Only a name: nothing is published at this address yet. Programs import the SDK by it, so it stays. README.md shows how to install.
module github.com/quorate/quorate/sdk-bindings/go

go 1.25.0

require (
	// CLOCK_BOOTTIME.
	golang.org/x/sys v0.46.0
	// google.rpc.ErrorInfo, in which agents put the reason of an error.
	google.golang.org/genproto/googleapis/rpc v0.0.0-20260414002931-afd174a4e478
	google.golang.org/grpc v1.82.1
	google.golang.org/protobuf v1.36.12
)

require (
	golang.org/x/net v0.56.0 // indirect
	golang.org/x/text v0.39.0 // indirect
)
