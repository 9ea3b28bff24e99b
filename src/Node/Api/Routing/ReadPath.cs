using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>
/// Runs every read: checks access, waits at the read gate until the local rows are fresh enough, and forwards the read
/// to the leader if that takes too long.
/// </summary>
internal static class ReadPath
{
    /// <summary>How long a follower waits for its own rows before it forwards the read to the leader.</summary>
    private static readonly TimeSpan _localWaitLimit = TimeSpan.FromSeconds(1);

    public static ValueTask RunAsync(RequestContext request, GatedRead read)
    {
        if (RequestAccess.Check(request, read) is { } forbidden)
        {
            return request.RejectAsync(forbidden);
        }

        // A read is forwarded only once. If this node does not lead, the sender must find the new leader.
        if (request.Options.IsForwarded && request.Node.Consensus.Leadership.Role != Role.Leader)
        {
            return request.RespondAsync(new Result.NotLeader());
        }

        if (read.DependsOnExpiry && ReadAdmission.CheckExpiry(request.Node, request.Options.Consistency) is { } overdue)
        {
            return request.RejectAsync(overdue);
        }

        // A read that has nothing to wait for needs no deadline, and avoids the cost of an async method.
        return ReadAdmission.TryAdmitImmediately(request, read)
            ? read.RespondAsync(request, request.ReadRows())
            : WaitAndRunAsync(request, read);
    }

    private static async ValueTask WaitAndRunAsync(RequestContext request, GatedRead read)
    {
        var node = request.Node;
        var options = request.Options;
        var mayForward = options.FallsBackToLeader && !options.IsForwarded;
        var started = node.Time.GetTimestamp();
        var left = options.Wait;
        for (var tries = 0; ; tries++)
        {
            // A follower that may forward waits at most half of the remaining time, and leaves the rest for the leader.
            var canForwardNow = mayForward && node.Consensus.Leadership.Role != Role.Leader;
            var localWait = canForwardNow && node.Health.IsTooStale ? TimeSpan.Zero : _localWaitLimit;
            var gateResult = await ReadAdmission.OpenAsync(
                request,
                read,
                canForwardNow ? Shorter(left / 2, localWait) : left
            );
            if (gateResult == ReadGateResult.Open)
            {
                await (
                    ReadAdmission.Admit(request, read) is { } rejection
                        ? request.RejectAsync(rejection)
                        : read.RespondAsync(request, request.ReadRows())
                );
                return;
            }

            left = options.Wait - node.Time.GetElapsedTime(started);
            if (!mayForward || left <= TimeSpan.Zero)
            {
                await request.RejectAsync(ReadAdmission.Rejection(gateResult, options));
                return;
            }

            // The deadline is created only now, because the gate has its own timer and most reads need no second one.
            using var deadline = Deadline.Start(left, node);
            if (
                await Forwarding.TryAsync(request, read.Body, deadline, tries, isRejectedHere: !canForwardNow) is
                { } result
            )
            {
                // If forwarding failed too, report why this node could not serve the read itself.
                await (
                    result is Result.Rejected && gateResult == ReadGateResult.NotCaughtUp
                        ? request.RejectAsync(ReadAdmission.Rejection(gateResult, options))
                        : request.RespondAsync(result)
                );
                return;
            }

            // Forwarding has not settled the read, as when the leader has changed. Start again at the local gate.
            left = deadline.Remaining;
        }
    }

    private static TimeSpan Shorter(TimeSpan left, TimeSpan right) => left < right ? left : right;
}
