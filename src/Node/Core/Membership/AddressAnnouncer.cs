using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Membership;

/// <summary>
/// Reports a node's new addresses to the cluster, if they differ from those in the membership, and retries until they
/// are accepted. The leader knows only the old addresses, so it can't reach this node, which must call the other
/// members' APIs. It also calls its own API, in case it is the leader itself. Then it sets the node's
/// <see cref="InitialPriority"/>, and announces its zone.
/// </summary>
internal static partial class AddressAnnouncer
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _identifyTimeout = TimeSpan.FromSeconds(2);

    /// <summary>Starts the announcement, which ends at once if the addresses are unchanged.</summary>
    /// <param name="afterMove">Runs once the membership has this node's addresses.</param>
    public static IAsyncDisposable Start(
        NodeOptions options,
        IClusterStatus consensus,
        Func<Member, Task<bool>> followsCopy,
        Func<CancellationToken, Task> afterMove,
        TimeProvider time,
        ILogger log
    ) =>
        new BackgroundLoops().Start(
            "address announcement",
            OnFailure.Restart,
            async stop =>
            {
                await RunAsync(options, consensus, followsCopy, time, log, stop);
                await afterMove(stop);
                await InitialPriority.SetAsync(options, consensus, time, log, stop);
                await AnnounceZoneAsync(options, consensus, time, stop);
            }
        );

    private static async Task RunAsync(
        NodeOptions options,
        IClusterStatus consensus,
        Func<Member, Task<bool>> followsCopy,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        using var client = new MembersClient(
            options.Security,
            () => consensus.Status.Members.Select(member => member.Member)
        );
        string? lastReason = null;
        for (var pause = _firstPause; HasNewAddresses(options, consensus); pause = Backoff.Next(pause, _maxPause))
        {
            await foreach (var asked in FindMembersAsync(options, consensus, client))
            {
                var reply = await client.MoveAsync(asked.Url, options, stop);
                var isFinal = reply is MembersReply.Done or MembersReply.Rejected { Code: "member-exists" };
                if (isFinal && await followsCopy(asked).WaitAsync(stop))
                {
                    reply = new MembersReply.Retryable(ExclusionMessages.Forked(options.Node, asked.Id));
                }

                if (reply is MembersReply.Done)
                {
                    LogMoved(log, options.Node, Addresses.Format(options.Http), options.Peer.ToString());
                    return;
                }

                if (reply is MembersReply.Rejected { Code: "member-exists" } duplicate)
                {
                    FailStop.Now(ExitCode.JoinRejected, duplicate.Reason);
                }

                var why = reply is MembersReply.Rejected rejected
                    ? rejected.Reason
                    : ((MembersReply.Retryable)reply).Reason;

                // Log a reason only when it changes, so that the retries don't flood the log.
                if (why != lastReason)
                {
                    lastReason = why;
                    LogNotYet(log, options.Node, $"{why}. {ExclusionMessages.AllowMove}");
                }
            }

            await Task.Delay(pause, time, stop);
        }
    }

    /// <summary>The members to tell: the known ones, then those of the options, as all may have moved.</summary>
    private static async IAsyncEnumerable<Member> FindMembersAsync(
        NodeOptions options,
        IClusterStatus consensus,
        MembersClient client
    )
    {
        var others = consensus.Status.Members.Select(one => one.Member).Where(one => one.Id != options.Node).ToList();
        foreach (var member in others.Append(options.Self))
        {
            yield return member;
        }

        foreach (var url in options.Join.Union(options.EditedMembers.Select(one => one.Url)).Except([options.Http]))
        {
            if (
                await client.IdentifyAsync(url, options.ClusterId, _identifyTimeout) is { } found
                && !others.Contains(found)
            )
            {
                yield return found;
            }
        }
    }

    /// <summary>
    /// Waits until zones are needed, because they raise the state version: for a read replica, or for the replacement
    /// of dead voters, whose state version has them already.
    /// </summary>
    private static async Task AnnounceZoneAsync(
        NodeOptions options,
        IClusterStatus consensus,
        TimeProvider time,
        CancellationToken stop
    )
    {
        IEnumerable<ConfiguredMember> Members() => consensus.Status.Members.Select(member => member.Configured);
        using var client = new MembersClient(options.Security, () => Members().Select(member => member.Member));
        while (Members().Any(member => member.Id == options.Node && member.Zone != options.Zone))
        {
            // The other members announce theirs at the same moment, and only one change runs at a time.
            var isDue = Members().Any(member => member.IsReplica) || options.ReplaceDeadVoters is not null;
            if (isDue)
            {
                _ = await client.SetZoneAsync((await consensus.WaitForLeaderAsync(stop)).Url, options, stop);
            }

            await SharedTimer.DelayAsync(isDue ? SharedTimer.Period : TimeSpan.FromSeconds(1), time, stop);
        }
    }

    /// <summary>Whether the membership lists this node with other addresses than its options have.</summary>
    private static bool HasNewAddresses(NodeOptions options, IClusterStatus consensus)
    {
        var members = consensus.Status.Members.Select(member => member.Member);
        return members.FirstOrDefault(member => member.Id == options.Node) is { } listed && listed != options.Self;
    }

    [LoggerMessage(
        12,
        LogLevel.Information,
        "node {Node} has announced its new addresses to the members: {Url} and {Peer}"
    )]
    private static partial void LogMoved(ILogger log, string node, string url, string peer);

    [LoggerMessage(
        13,
        LogLevel.Warning,
        "node {Node} could not announce its new addresses yet, and keeps trying: {Reason}"
    )]
    private static partial void LogNotYet(ILogger log, string node, string reason);
}
