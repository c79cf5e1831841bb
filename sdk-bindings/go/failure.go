package quorate

import (
	"strings"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const errorDomain = "quorate.v1"

// failure is the error of an attempt at one endpoint.
type failure struct {
	RefusedError
	// isLocal tells whether this process made the error: the function of a [Call], or the codec of gRPC.
	isLocal bool
	// isUnsent tells whether it is certain that the request never left this process.
	isUnsent bool
	// isKeyRenewed tells whether the agent refused the key, and the client has another one by now.
	isKeyRenewed bool
}

func failed(endpoint string, err error) failure {
	said, isStatus := status.FromError(err)
	f := failure{
		Endpoint: endpoint, Code: said.Code(), Message: said.Message(),
		isLocal: !isStatus || strings.HasPrefix(said.Message(), "grpc: "),
	}
	for _, detail := range said.Details() {
		if info, ok := detail.(*errdetails.ErrorInfo); ok && info.GetDomain() == errorDomain {
			f.Reason, f.Metadata = Reason(info.GetReason()), info.GetMetadata()
		}
	}
	return f
}

// isSilence tells whether the agent did not answer in time. If the agent notices the deadline first, its error is
// CANCELLED.
func (f *failure) isSilence() bool {
	return f.Reason == "" && (f.Code == codes.DeadlineExceeded || f.Code == codes.Canceled)
}

// isCut tells whether the error may be that of a lost connection. Proxies end idle calls with any of these codes.
func (f *failure) isCut() bool {
	switch f.Code {
	case codes.Unavailable, codes.Canceled, codes.DeadlineExceeded, codes.Internal, codes.Unknown:
		return f.Reason == "" && !f.isLocal
	}
	return false
}

// mayPass tells whether another agent, or the same one a little later, may serve the call.
func (f *failure) mayPass() bool { return f.Code == codes.Unavailable || f.isSilence() }

// isFinal tells whether every agent would refuse the call in the same way, now and later.
func (f *failure) isFinal() bool {
	switch f.Code {
	case codes.InvalidArgument, codes.NotFound, codes.AlreadyExists, codes.FailedPrecondition, codes.OutOfRange,
		codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented:
		return !f.isKeyRenewed
	}
	return false
}

// wasSent tells whether an agent may have carried out the request.
func (f *failure) wasSent() bool { return f.Reason == "" && !f.isUnsent }

// refused returns the error for the caller if this attempt ends the call.
func (f *failure) refused() error {
	refused := f.RefusedError
	return &refused
}

// tried returns the entry of this endpoint in the error of a call that failed everywhere.
func (f *failure) tried() Tried {
	tried := Tried{Endpoint: f.Endpoint, What: f.Message, Reason: f.Reason, Silent: f.isSilence()}
	if tried.Silent {
		tried.What = "silent"
	}
	return tried
}

// tries has the last error of each endpoint, in the order in which they were first tried.
type tries []Tried

func (t *tries) note(one Tried) {
	for index := range *t {
		if (*t)[index].Endpoint == one.Endpoint {
			(*t)[index] = one
			return
		}
	}
	*t = append(*t, one)
}
