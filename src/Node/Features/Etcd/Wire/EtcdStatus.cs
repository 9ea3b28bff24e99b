using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>
/// The gRPC status that ends a call. Clients compare both the code and the text, so the constants match etcd's exactly.
/// </summary>
/// <param name="Text">The text; empty for success.</param>
internal sealed record EtcdStatus(StatusCode Code, string Text)
{
    public static readonly EtcdStatus Ok = new(StatusCode.Ok, "");

    public static readonly EtcdStatus EmptyKey = new(StatusCode.InvalidArgument, "etcdserver: key is not provided");
    public static readonly EtcdStatus KeyNotFound = new(StatusCode.InvalidArgument, "etcdserver: key not found");
    public static readonly EtcdStatus ValueProvided = new(StatusCode.InvalidArgument, "etcdserver: value is provided");
    public static readonly EtcdStatus LeaseProvided = new(StatusCode.InvalidArgument, "etcdserver: lease is provided");
    public static readonly EtcdStatus TooManyOperations = new(
        StatusCode.InvalidArgument,
        "etcdserver: too many operations in txn request"
    );
    public static readonly EtcdStatus DuplicateKey = new(
        StatusCode.InvalidArgument,
        "etcdserver: duplicate key given in txn request"
    );
    public static readonly EtcdStatus InvalidSort = new(StatusCode.InvalidArgument, "etcdserver: invalid sort option");
    public static readonly EtcdStatus Compacted = new(
        StatusCode.OutOfRange,
        "etcdserver: mvcc: required revision has been compacted"
    );
    public static readonly EtcdStatus FutureRevision = new(
        StatusCode.OutOfRange,
        "etcdserver: mvcc: required revision is a future revision"
    );
    public static readonly EtcdStatus NoSpace = new(
        StatusCode.ResourceExhausted,
        "etcdserver: mvcc: database space exceeded"
    );
    public static readonly EtcdStatus LeaseNotFound = new(StatusCode.NotFound, "etcdserver: requested lease not found");
    public static readonly EtcdStatus LeaseExists = new(
        StatusCode.FailedPrecondition,
        "etcdserver: lease already exists"
    );
    public static readonly EtcdStatus TooLongLease = new(StatusCode.OutOfRange, "etcdserver: too large lease TTL");
    public static readonly EtcdStatus MemberNotFound = new(StatusCode.NotFound, "etcdserver: member not found");
    public static readonly EtcdStatus BadMemberUrls = new(
        StatusCode.InvalidArgument,
        "etcdserver: given member URLs are invalid"
    );
    public static readonly EtcdStatus PeerUrlExists = new(
        StatusCode.FailedPrecondition,
        "etcdserver: Peer URLs already exists"
    );
    public static readonly EtcdStatus TooFewStarted = new(
        StatusCode.FailedPrecondition,
        "etcdserver: re-configuration failed due to not enough started members"
    );
    public static readonly EtcdStatus NotLearner = new(
        StatusCode.FailedPrecondition,
        "etcdserver: can only promote a learner member"
    );
    public static readonly EtcdStatus LearnerBehind = new(
        StatusCode.FailedPrecondition,
        "etcdserver: can only promote a learner member which is in sync with leader"
    );
    public static readonly EtcdStatus Unhealthy = new(StatusCode.Unavailable, "etcdserver: unhealthy cluster");
    public static readonly EtcdStatus RequestTooLarge = new(
        StatusCode.InvalidArgument,
        "etcdserver: request is too large"
    );
    public static readonly EtcdStatus TooManyRequests = new(
        StatusCode.ResourceExhausted,
        "etcdserver: too many requests"
    );
    public static readonly EtcdStatus UserEmpty = new(StatusCode.InvalidArgument, "etcdserver: user name is empty");
    public static readonly EtcdStatus UserExists = new(
        StatusCode.FailedPrecondition,
        "etcdserver: user name already exists"
    );
    public static readonly EtcdStatus UserNotFound = new(
        StatusCode.FailedPrecondition,
        "etcdserver: user name not found"
    );
    public static readonly EtcdStatus RoleNotFound = new(
        StatusCode.FailedPrecondition,
        "etcdserver: role name not found"
    );
    public static readonly EtcdStatus RoleEmpty = new(StatusCode.InvalidArgument, "etcdserver: role name is empty");
    public static readonly EtcdStatus RoleExists = new(
        StatusCode.FailedPrecondition,
        "etcdserver: role name already exists"
    );
    public static readonly EtcdStatus PermissionMissing = new(
        StatusCode.InvalidArgument,
        "etcdserver: permission not given"
    );
    public static readonly EtcdStatus PermissionNotGranted = new(
        StatusCode.FailedPrecondition,
        "etcdserver: permission is not granted to the role"
    );

    public static readonly EtcdStatus InvalidManagement = new(
        StatusCode.InvalidArgument,
        "etcdserver: invalid auth management"
    );
    public static readonly EtcdStatus RoleNotGranted = new(
        StatusCode.FailedPrecondition,
        "etcdserver: role is not granted to the user"
    );
    public static readonly EtcdStatus AuthenticationFailed = new(
        StatusCode.InvalidArgument,
        "etcdserver: authentication failed, invalid user ID or password"
    );
    public static readonly EtcdStatus PermissionDenied = new(
        StatusCode.PermissionDenied,
        "etcdserver: permission denied"
    );
    public static readonly EtcdStatus AuthenticationOff = new(
        StatusCode.FailedPrecondition,
        "etcdserver: authentication is not enabled"
    );
    public static readonly EtcdStatus InvalidToken = new(StatusCode.Unauthenticated, "etcdserver: invalid auth token");
    public static readonly EtcdStatus NoLeader = new(StatusCode.Unavailable, "etcdserver: no leader");
    public static readonly EtcdStatus NotLeader = new(StatusCode.FailedPrecondition, "etcdserver: not leader");
    public static readonly EtcdStatus LeaderChanged = new(StatusCode.Unavailable, "etcdserver: leader changed");
    public static readonly EtcdStatus NotCapable = new(StatusCode.Unavailable, "etcdserver: not capable");
    public static readonly EtcdStatus Stopped = new(StatusCode.Unavailable, "etcdserver: server stopped");

    /// <summary>
    /// This node serves no clients now. With this text, etcd's Go client repeats even a write at its next endpoint, so
    /// it is only for calls that have changed nothing.
    /// </summary>
    public static readonly EtcdStatus TryAnother = new(StatusCode.Unavailable, "there is no connection available");
    public static readonly EtcdStatus TimedOut = new(StatusCode.Unavailable, "etcdserver: request timed out");
    public static readonly EtcdStatus DeadlineExceeded = new(StatusCode.DeadlineExceeded, "context deadline exceeded");
    public static readonly EtcdStatus ClaimLost = new(StatusCode.Unknown, "mutex: session is expired");
    public static readonly EtcdStatus NotElected = new(StatusCode.Unknown, "election: not leader");
    public static readonly EtcdStatus NobodyElected = new(StatusCode.Unknown, "election: no leader");
    public static readonly EtcdStatus LeaderMissing = new(StatusCode.Unknown, "\"leader\" field must be provided");
    public static readonly EtcdStatus NoMessage = new(StatusCode.Internal, "grpc: a request message is expected");
    public static readonly EtcdStatus BadTransferee = new(
        StatusCode.FailedPrecondition,
        "etcdserver: bad leader transferee"
    );

    /// <summary>The request has not arrived, so its client may send it again.</summary>
    public static readonly EtcdStatus Stalled = new(
        StatusCode.DeadlineExceeded,
        $"raftcluster: timed out after waiting {EtcdLimits.MaxSilence.TotalSeconds} s for the rest of the request"
    );

    /// <summary>
    /// The write was applied, but the rows for its response can no longer be read. The client must treat the outcome as
    /// unknown.
    /// </summary>
    public static readonly EtcdStatus ResponseLost = new(
        StatusCode.Unknown,
        "raftcluster: the request was applied, but its response is lost: the node was low on memory, or history was "
            + "compacted"
    );

    /// <summary>
    /// The leader's response, if the call was forwarded and succeeded; otherwise null. A handler returns a status that
    /// carries it in order to end early, just as it returns a rejection.
    /// </summary>
    public Google.Protobuf.IMessage? Response { get; init; }

    /// <summary>Whether the request reads or changes too much for one log entry. Nothing was applied.</summary>
    public bool ExceedsEntryLimit { get; init; }

    /// <summary>The status for a feature that is not supported. The text says what to do instead.</summary>
    public static EtcdStatus Unsupported(string instead) => new(StatusCode.Unimplemented, instead);

    /// <summary>The call would change rows that another site has taken over.</summary>
    public static EtcdStatus Standby(string why) => new(StatusCode.FailedPrecondition, why);
}
