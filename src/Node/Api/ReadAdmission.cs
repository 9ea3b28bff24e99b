using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Holds a read until this node's replica is as fresh as the caller requires, and records the metrics for it. A read
/// first calls <see cref="TryAdmitImmediately"/>. If that fails, it waits in <see cref="OpenAsync"/>, and then calls
/// <see cref="Admit"/> if the gate has opened, or else <see cref="Rejection"/>.
/// </summary>
internal static class ReadAdmission
{
    /// <summary>Admits a read immediately if it has nothing to wait for.</summary>
    /// <returns>
    /// Whether it was admitted. Only a local read of the newest rows is, and none while the node is being rebuilt,
    /// because its rows are incomplete then.
    /// </returns>
    public static bool TryAdmitImmediately(RequestContext request, RowsQuery read)
    {
        var node = request.Node;
        if (
            request.Options.Consistency != ReadConsistency.Local
            || read.Revision is not null
            || node.Consensus.Leadership.IsRebuilding
        )
        {
            return false;
        }

        node.Diagnosis.Metrics.Reads.RecordPass(ReadConsistency.Local);
        node.Diagnosis.Metrics.Reads.RecordStaleness(ReadConsistency.Local, node.Freshness.Staleness);
        return true;
    }

    /// <summary>
    /// Waits at the read gate, which opens when the replica is fresh enough. The wait also ends when the node is about
    /// to exit.
    /// </summary>
    public static async ValueTask<ReadGateResult> OpenAsync(RequestContext request, RowsQuery read, TimeSpan wait)
    {
        var node = request.Node;
        var options = request.Options;
        if (node.Consensus.Leadership.IsRebuilding)
        {
            return ReadGateResult.NotCaughtUp;
        }

        using var deadline = Deadline.Start(wait, node);
        using var ending = deadline.ExpireWith(node.Health.Ending);
        using var span = NodeTrace.Begin(Spans.ReadGate);
        var started = node.Time.GetTimestamp();
        var gateResult = await node.Gate.OpenAsync(options.ReadFreshness, deadline.Token);
        // After a linearizable wait, a missing revision does not exist yet. Otherwise it may still be on its way to
        // this node.
        if (
            gateResult == ReadGateResult.Open
            && read.Revision is { } revision
            && options.Consistency != ReadConsistency.Linearizable
        )
        {
            gateResult = await node.Gate.WaitForRevisionAsync(revision, deadline.Token);
        }

        if (span is { IsAllDataRequested: true })
        {
            _ = span.SetTag(SpanAttributes.Consistency, NameOf(options.Consistency))
                .SetTag(SpanAttributes.Result, NameOf(gateResult));
        }

        node.Diagnosis.Metrics.Reads.RecordGateCheck(
            options.Consistency,
            gateResult,
            node.Time.GetElapsedTime(started)
        );
        return gateResult;
    }

    /// <summary>The error for a read that promises freshness while leases can't expire; otherwise null.</summary>
    public static Problem? CheckExpiry(NodeServices node, ReadConsistency level = ReadConsistency.Linearizable) =>
        level is ReadConsistency.Linearizable or ReadConsistency.Bounded && node.Consensus.IsExpiryBlocked
            ? new Problem(
                ProblemCode.TooFewCopies,
                "the only voter's rows are corrupt, so it can't remove expired rows and locks. Export the rows with "
                    + "'local' consistency (serializable in etcd) before you stop the node: see docs/operate/damage.md"
            )
            : null;

    /// <summary>Admits a read for which the gate has opened.</summary>
    /// <returns>
    /// An error if the client's session token names a revision that the cluster has lost, or if the read requests a
    /// future revision; otherwise null.
    /// </returns>
    public static Problem? Admit(RequestContext request, RowsQuery read)
    {
        var node = request.Node;
        var consistency = request.Options.Consistency;

        // A linearizable read has caught up with the leader, and so has a session read whose token was ahead of this
        // node. Only then can the node tell whether the token's revision exists.
        var hasCaughtUpWithLeader = request.Options.ReadFreshness.Consistency == ReadConsistency.Linearizable;
        if (hasCaughtUpWithLeader && SessionCheck.Settle(request) is { } lost)
        {
            return lost;
        }

        request.IsFresh = consistency == ReadConsistency.Linearizable;
        node.Diagnosis.Metrics.Reads.RecordStaleness(consistency, request.IsFresh ? null : node.Freshness.Staleness);
        return read.Revision > node.Store.Applied.Revision ? FutureRevision(read) : null;
    }

    /// <summary>
    /// The error for a read whose gate did not open in time. It is <c>NoLeader</c> only if the caller would have
    /// accepted a response from the leader. A caller that insists on this node always gets <c>NotCaughtUp</c>.
    /// </summary>
    public static Problem Rejection(ReadGateResult gateResult, CallerOptions options) =>
        gateResult == ReadGateResult.NoLeader && options.FallsBackToLeader
            ? new Problem(ProblemCode.NoLeader, "no leader could be confirmed in time") { Retryable = true }
            : new Problem(
                ProblemCode.NotCaughtUp,
                gateResult switch
                {
                    ReadGateResult.NoLeader =>
                        "no leader could be confirmed in time, so it is unknown how fresh this replica is",
                    _ => "this replica did not catch up in time to serve the requested consistency",
                }
            )
            {
                Retryable = true,
            };

    public static string NameOf(ReadConsistency consistency) =>
        consistency switch
        {
            ReadConsistency.Linearizable => "linearizable",
            ReadConsistency.Session => "session",
            ReadConsistency.Bounded => "bounded",
            ReadConsistency.Local => "local",
            _ => throw Expect.Unhandled(consistency),
        };

    private static string NameOf(ReadGateResult gateResult) =>
        gateResult switch
        {
            ReadGateResult.Open => "open",
            ReadGateResult.NotCaughtUp => "not-caught-up",
            ReadGateResult.NoLeader => "no-leader",
            _ => throw Expect.Unhandled(gateResult),
        };

    private static Problem FutureRevision(RowsQuery read) =>
        Problem.Malformed(read.RevisionField, $"revision {read.Revision} has not happened yet");

    /// <summary>Waits until this node is as fresh as the request's level asks; returns the error if it can't.</summary>
    public static async ValueTask<Problem?> WaitUntilFreshAsync(RequestContext request, Deadline deadline) =>
        await request.Node.Gate.OpenAsync(request.Options.ReadFreshness, deadline.Token)
            is not ReadGateResult.Open
                and var closed
            ? Rejection(closed, request.Options)
            : CheckExpiry(request.Node, request.Options.Consistency);

    /// <summary>Waits until this node has applied every acknowledged write; returns the error if it can't.</summary>
    public static async ValueTask<Problem?> CatchUpAsync(RequestContext request, Deadline deadline) =>
        await request.Node.Gate.ConfirmAsync(deadline.Token) is not ReadGateResult.Open and var closed
            ? Rejection(closed, request.Options)
            : null;
}
