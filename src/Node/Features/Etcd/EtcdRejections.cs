using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>Translates the node's problems, results and failed outcomes into etcd's statuses.</summary>
internal static class EtcdRejections
{
    /// <summary>The status for a problem; null if there is no problem.</summary>
    public static EtcdStatus? OfAny(Problem? problem) => problem is null ? null : Of(problem);

    /// <summary>
    /// The status for a result other than a local success. For a forwarded call, it includes the leader's response.
    /// </summary>
    public static EtcdStatus Of(EtcdCall call, Result? result) =>
        result switch
        {
            Result.Rejected rejected => Of(rejected.Problem),
            Result.AlreadyResponded => call.LeaderStatus!,
            Result.NotLeader => EtcdStatus.NotLeader,
            _ => throw Expect.Unhandled(result),
        };

    /// <summary>The status for an outcome that the state machine rejected; null for a success.</summary>
    public static EtcdStatus? Of(Outcome outcome) =>
        outcome switch
        {
            Outcome.Failed { Kind: FailureKind.LeaseAbsent } => EtcdStatus.LeaseNotFound,
            Outcome.Failed { Kind: FailureKind.LeaseExists } => EtcdStatus.LeaseExists,
            Outcome.Failed { Kind: FailureKind.RowAbsent } => EtcdStatus.KeyNotFound,
            Outcome.Failed { Kind: FailureKind.ResultTooLarge } failed => TooLarge(failed.Detail),
            Outcome.Failed { Kind: FailureKind.QuotaExceeded } => EtcdStatus.NoSpace,
            Outcome.Failed failed => new EtcdStatus(StatusCode.FailedPrecondition, $"raftcluster: {failed.Detail}"),
            Outcome.Fenced fenced => new EtcdStatus(
                StatusCode.FailedPrecondition,
                $"raftcluster: the lock '{fenced.Lock}' guards these keys, and this client does not hold it"
            ),
            _ => null,
        };

    public static EtcdStatus Of(Problem problem) =>
        problem.Code switch
        {
            ProblemCode.Forbidden => EtcdStatus.PermissionDenied,
            ProblemCode.DiskFull or ProblemCode.QuotaExceeded => EtcdStatus.NoSpace,
            ProblemCode.NoLeader => EtcdStatus.NoLeader,
            ProblemCode.Unauthenticated => EtcdStatus.InvalidToken,
            ProblemCode.CommitTimeout or ProblemCode.NotCaughtUp => EtcdStatus.TimedOut,
            ProblemCode.Overloaded or ProblemCode.RateLimited => EtcdStatus.TooManyRequests,
            ProblemCode.NotSupported => EtcdStatus.NotCapable,
            ProblemCode.LeaseAbsent => EtcdStatus.LeaseNotFound,
            ProblemCode.TooLarge => TooLarge(problem.Detail),
            _ => new EtcdStatus(StatusCode.FailedPrecondition, $"raftcluster: {problem.Detail}"),
        };

    /// <summary>
    /// The status for a caller that has reached its limit. A full or overloaded node has the same code, so this counts
    /// the call, and alerts subtract it.
    /// </summary>
    public static EtcdStatus OfLimit(Http.Call call, Problem limited)
    {
        call.SetRetryAfter(limited);
        call.Api.Get<EtcdMeters>().RecordLimited();
        return Of(limited);
    }

    private static EtcdStatus TooLarge(string detail) =>
        new(StatusCode.ResourceExhausted, $"raftcluster: {detail}") { ExceedsEntryLimit = true };
}
