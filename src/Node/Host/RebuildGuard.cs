using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Host;

/// <summary>
/// Delays <c>--rebuild</c> until the other voters are known to have the data. The option may have been left in a unit
/// file, and this node's log may be one that a majority needs. The directory can't tell: it may as well be an old copy,
/// on which the node must not vote.
/// </summary>
internal static class RebuildGuard
{
    private const string Reason =
        "--rebuild discards this node's data, so it waits until a majority of the voters works without this node. If "
        + "the option is left over from an earlier start, remove it, and restart the node";

    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan _reportAfter = TimeSpan.FromSeconds(1);

    /// <param name="options">The options with the cluster's id and initial members from the directory.</param>
    /// <returns>False if the node was told to stop first.</returns>
    public static async Task<bool> WaitAsync(
        NodeOptions options,
        DataFolder folder,
        TimeProvider time,
        ILogger log,
        CancellationToken stop
    )
    {
        var stored = folder.ReadMembers();
        var known = stored?.Members.Select(one => one.Member).ToList() ?? [.. options.Members];
        if (known.Count < 2)
        {
            // A later check rejects the option for a single node.
            return true;
        }

        // The stored members may be those of a history that the node is to leave.
        var others = known.Concat(options.Members).Concat(options.SpecifiedAddresses);
        Uri[] urls = [.. options.Join.Union(others.Where(one => one.Id != options.Node).Select(one => one.Url))];
        using var client = new MembersClient(options.Security, () => known);
        using var statusServer = new JoinStatusServer(options, time);
        var (startedAt, goal) = (time.GetTimestamp(), long.MaxValue);
        try
        {
            while (true)
            {
                var waited = time.GetElapsedTime(startedAt);
                var lists = await client.ListAllAsync(urls, stop);
                if (lists.Find(list => list.Members.Id == options.ClusterId).Members is { } listed)
                {
                    // The end of the leader's log at its first response. A busy follower never has the present one.
                    goal = Math.Min(goal, listed.Members.Max(one => one.MatchIndex) ?? 0);
                    if (HasMajorityWithout(options.Node, listed, goal, waited))
                    {
                        return true;
                    }
                }

                if (time.GetElapsedTime(startedAt) >= _reportAfter)
                {
                    await statusServer.ReportAsync(Reason, log);
                }

                await Task.Delay(_pause, time, stop);
            }
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return false;
        }
    }

    /// <summary>A leader may have lost its majority with this node, so only responses since its start count.</summary>
    private static bool HasMajorityWithout(string self, MembersBody listed, long goal, TimeSpan sinceStart)
    {
        var voters = listed.Members.Where(one => one.ToMember().IsVoter).ToList();
        var working = voters.Count(one =>
            one.Id != self && one.MatchIndex >= goal && one.LastContactMs < sinceStart.TotalMilliseconds
        );
        return working > voters.Count / 2;
    }
}
