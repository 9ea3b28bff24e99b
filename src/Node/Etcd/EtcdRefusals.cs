using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd;

/// <summary>Says in etcd's terms why a request got no answer of this node's making.</summary>
internal static class EtcdRefusals
{
    /// <summary>Of a problem, if there is one.</summary>
    public static EtcdStatus? OfAny(Problem? problem) => problem is null ? null : Of(problem);

    /// <summary>
    /// Of a result that is no success. The leader's answer to a call that was sent on comes with the status.
    /// </summary>
    public static EtcdStatus Of(EtcdCall call, Result? result) => result switch
    {
        Result.Refused refused => Of(refused.Problem),
        Result.AnsweredElsewhere => call.Relayed!,
        Result.NotLeader => EtcdStatus.NotLeader,
        _ => throw new InvariantException($"no status for {result}"),
    };

    /// <summary>Of what the state machine refused; null for a success.</summary>
    public static EtcdStatus? Of(Outcome outcome) => outcome switch
    {
        Outcome.Failed { Kind: FailureKind.LeaseAbsent } => EtcdStatus.LeaseNotFound,
        Outcome.Failed { Kind: FailureKind.LeaseExists } => EtcdStatus.LeaseExists,
        Outcome.Failed { Kind: FailureKind.RowAbsent } => EtcdStatus.KeyNotFound,
        Outcome.Failed { Kind: FailureKind.ResultTooLarge } failed => TooLarge(failed.Detail),
        Outcome.Failed { Kind: FailureKind.QuotaExceeded } => EtcdStatus.NoSpace,
        Outcome.Failed failed => new EtcdStatus(StatusCode.FailedPrecondition, $"raftcluster: {failed.Detail}"),
        Outcome.Fenced fenced => new EtcdStatus(
            StatusCode.FailedPrecondition,
            $"raftcluster: the lock '{fenced.Lock}' guards these keys, and this client does not hold it"),
        _ => null,
    };

    /// <summary>Of a problem.</summary>
    public static EtcdStatus Of(Problem problem) => problem.Code switch
    {
        ProblemCode.Forbidden => EtcdStatus.PermissionDenied,
        ProblemCode.DiskFull or ProblemCode.QuotaExceeded => EtcdStatus.NoSpace,
        ProblemCode.NoLeader => EtcdStatus.NoLeader,
        ProblemCode.CommitTimeout or ProblemCode.NotCaughtUp => EtcdStatus.TimedOut,
        ProblemCode.Overloaded => EtcdStatus.TooManyRequests,
        ProblemCode.NotSupported => EtcdStatus.NotCapable,
        ProblemCode.LeaseAbsent => EtcdStatus.LeaseNotFound,
        ProblemCode.TooLarge => TooLarge(problem.Detail),
        _ => new EtcdStatus(StatusCode.FailedPrecondition, $"raftcluster: {problem.Detail}"),
    };

    private static EtcdStatus TooLarge(string detail) =>
        new(StatusCode.ResourceExhausted, $"raftcluster: {detail}") { IsTooMuchForEntry = true };
}
