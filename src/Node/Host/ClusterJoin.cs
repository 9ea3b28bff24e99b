using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Host;

/// <summary>
/// Makes a node a member before it opens its data: a new node, or a read replica that starts again.
/// <see cref="ClusterSearch"/> decides whether there is a cluster to join.
/// </summary>
internal static class ClusterJoin
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan _maxPause = TimeSpan.FromSeconds(5);

    /// <summary>Joins, retrying indefinitely, and then claims the data folder: writes its identity there.</summary>
    /// <param name="folder">Its folder, which is not claimed yet.</param>
    /// <returns>Why it can't join; null on success.</returns>
    /// <exception cref="OperationCanceledException">The node was told to stop first.</exception>
    public static async Task<StartFault?> RunAsync(
        NodeOptions options,
        DataFolder folder,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        using var client = new MembersClient(options.Security, known: static () => []);
        // Until it has joined, this server reports that the node is alive, so that no supervisor kills it.
        using var statusServer = new JoinStatusServer(options, time);
        var rejecting = new HashSet<Uri>();

        // This node may replace a member that has died so recently that the leader still takes it for alive. The leader
        // notices within two election timeouts, and this waits twice as long.
        var patience = options.ReplaceDeadVoters is null ? TimeSpan.Zero : options.ElectionTimeout * 4;
        var began = time.GetTimestamp();
        for (var (round, pause) = (0, _firstPause); ; round++, pause = Backoff.Next(pause, _maxPause))
        {
            var isEarly = time.GetElapsedTime(began) < patience;
            switch (await JoinAnyAsync(client, options, round, rejecting, stop))
            {
                case MembersReply.Done { Members: var members } when IsSettled(members, options):
                    return StoreMembership(options, folder, members);
                case MembersReply.Rejected { Code: "member-exists" or "address-taken" } when isEarly:
                    break;
                case MembersReply.Rejected rejected:
                    return FaultOf(rejected, options);
                case MembersReply.Retryable retry:
                    await statusServer.ReportAsync(ReasonOf(retry), log);
                    break;
            }

            await Task.Delay(pause, time, stop);
        }

        // If --join names this node, the reply comes from the status server above, and quotes the last reason. Using
        // that as the next reason would make the text grow with each attempt.
        string ReasonOf(MembersReply.Retryable retry) =>
            options.Join.All(url => url == options.Http)
                ? "--join names this node itself, and its data directory is empty: name another member"
                : retry.Reason;
    }

    /// <summary>Asks one of the nodes at <c>--join</c> to add this one, preferably a node that has a leader.</summary>
    private static async Task<MembersReply> JoinAnyAsync(
        MembersClient client,
        NodeOptions options,
        int round,
        HashSet<Uri> rejecting,
        CancellationToken stop
    )
    {
        var urls = options.Join.Length > 1 ? options.Join.Remove(options.Http) : options.Join;
        if (urls is [var only])
        {
            return await JoinAtAsync(client, only, options, stop);
        }

        var lists = await client.ListAllAsync(urls, stop);
        if (lists.DistinctBy(list => list.Members.ClusterId).ToList() is [var one, var other, ..])
        {
            return new MembersReply.Rejected($"{one.Url} and {other.Url} belong to different clusters");
        }

        var url = lists is [var first, ..] ? first.Url : urls[round % urls.Length];
        var reply = await JoinAtAsync(client, url, options, stop);
        if (reply is not MembersReply.Rejected rejected || (rejected.ByNode && lists.Count > 0))
        {
            return reply;
        }

        // Another program or cluster may have the address of a former member.
        rejecting.Add(url);
        return rejecting.Count == urls.Length ? rejected : new MembersReply.Retryable(rejected.Reason);
    }

    /// <summary>Asks one node to add this one, unless its cluster is too old, or not that of <c>--cluster</c>.</summary>
    private static async Task<MembersReply> JoinAtAsync(
        MembersClient client,
        Uri url,
        NodeOptions options,
        CancellationToken stop
    )
    {
        // Check first, because a cluster keeps a member that it has added.
        var listed = Check(await client.ListAsync(url, stop));

        // A load balancer may send this request to another cluster than the first.
        return listed is MembersReply.Done ? Check(await client.JoinAsync(url, options, stop)) : listed;

        MembersReply Check(MembersReply reply) =>
            reply switch
            {
                MembersReply.Done { Members.Cluster: var name }
                    when options.Specified.Cluster && name != options.Cluster => new MembersReply.Rejected(
                    $"the cluster is '{name}', not '{options.Cluster}'",
                    ByNode: true
                ),
                MembersReply.Done { Members.StateVersion: < EntryFormats.Floor and var version } =>
                    new MembersReply.Rejected(ExclusionMessages.ClusterTooOld(version), ByNode: true),
                _ => reply,
            };
    }

    /// <summary>
    /// Joins with the data that a read replica has, through <c>--join</c> or the voters that it last knew. If no
    /// leader responds, it starts on that data, unless it <paramref name="wasRemoved"/>.
    /// </summary>
    /// <returns>Why it can't join; null if it may start, or was told to stop.</returns>
    public static async Task<StartFault?> RejoinAsync(
        NodeOptions options,
        DataFolder folder,
        bool wasRemoved,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        var voters = NodeStorage.VotersIn(folder.Pinned.Path) ?? options.Members;
        using var client = new MembersClient(options.Security, () => voters);
        using var statusServer = new JoinStatusServer(options, time);
        Uri[] urls = [.. options.Join.Union(voters.Select(voter => voter.Url))];
        try
        {
            for (var pause = _firstPause; ; pause = Backoff.Next(pause, _maxPause))
            {
                var lists = await client.ListAllAsync(urls, stop);
                var url = lists.Find(list => list.Members.ClusterId == folder.Identity.ClusterId).Url;
                var atJoin = lists.FindAll(list => options.Join.Contains(list.Url));
                if (await ClusterCheck.CompareAsync(options, folder, client, voters, atJoin, log) is { } fault)
                {
                    return fault;
                }

                if (url is null && !wasRemoved)
                {
                    // No leader responds, so the replica starts on the data that it has.
                    return null;
                }

                var reply = url is null
                    ? new MembersReply.Retryable("no leader returned the list of members")
                    : await client.JoinAsync(url, options, stop);
                switch (reply)
                {
                    case MembersReply.Done { Members: var members } when IsSettled(members, options):
                        NodeStorage.Join(folder.Pinned.Path, members.ToConfiguration());
                        return null;
                    case MembersReply.Rejected rejected:
                        return FaultOf(rejected, options);
                    case MembersReply.Retryable retry:
                        await statusServer.ReportAsync(retry.Reason, log);
                        break;
                }

                await Task.Delay(pause, time, stop);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return null;
        }
    }

    /// <summary>Whether a list may be stored as committed. It may already show the change after this node's.</summary>
    private static bool IsSettled(MembersBody members, NodeOptions options) =>
        members.Committed && members.Members.Any(member => member.Id == options.Node);

    private static StartFault FaultOf(MembersReply.Rejected rejected, NodeOptions options) =>
        new(ExitCode.JoinRejected, $"{options.Node} can't join: {rejected.Reason}");

    private static StartFault? StoreMembership(NodeOptions options, DataFolder folder, MembersBody members)
    {
        // The node keeps connections to the members of its identity for good, so other read replicas stay out.
        var lasting = members.Members.Where(member => member.Replica is not true || member.Id == options.Node);
        var optionsOfCluster = options with
        {
            Cluster = members.Cluster,
            ClusterId = members.Id!.Value,
            Members = [.. lasting.Select(member => member.ToMember().Member)],
        };
        var identity = NodeIdentity.Of(optionsOfCluster) with { Epoch = members.Epoch };

        // Write the identity last. It makes the folder this node's, so the members must be stored by then.
        NodeStorage.Join(folder.Pinned.Path, members.ToConfiguration());
        return folder.Claim(identity, options.Specified);
    }
}
