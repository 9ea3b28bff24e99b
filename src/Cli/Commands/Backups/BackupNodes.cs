using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>Chooses the nodes that <c>raftctl backup save</c> asks for a backup.</summary>
internal static class BackupNodes
{
    /// <summary>A node that does not report its status within this time is not asked for a backup.</summary>
    private static readonly TimeSpan _maxStatusWait = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Returns the nodes to try, in order: followers by increasing lag, then learners, then the leader. Nodes that
    /// report no status are skipped, unless the user named one. If no leader vouches for a local backup, only the nodes
    /// with the best copy are tried, because another node's backup would look just as valid.
    /// </summary>
    /// <returns>The nodes; or why none of them has the best copy.</returns>
    internal static async Task<(List<MemberInfo> Nodes, string? Conflict)> ChooseAsync(
        CommandContext context,
        RaftClusterClient client,
        string? named,
        bool isLocal
    )
    {
        // Queries the endpoints in parallel, then the members they report. However many hang, half of the timeout
        // remains.
        var timeLimit = context.Timeout / 4 < _maxStatusWait ? context.Timeout / 4 : _maxStatusWait;
        var views = await StatusCommand.ViewsAsync(client, context.Nodes, timeLimit, context.Cancellation);
        var statuses = views.Select(view => view.Status).OfType<ClusterStatus>().ToArray();
        var leader = StatusReport.LeaderOf(statuses);
        var newest = statuses.MaxBy(one => (one.Revision, one.LastIndex));

        // A majority that has restarted on empty disks elects a leader, whom the node with the data does not follow.
        var isLeaderMissingOrBehind =
            leader is null || (newest is { Leader: null } && newest.Revision > leader.Revision);

        // If no node responded, keep retrying until the timeout.
        var status = (isLeaderMissingOrBehind ? newest : leader) ?? await client.GetStatusAsync(context.Cancellation);

        // Skip unusable nodes, unless the user named a node, or none responded at that moment.
        var maySkip = statuses.Length > 0 && named is null;
        var needsBestCopy = isLocal && isLeaderMissingOrBehind;
        List<string> skipped = [];
        foreach (var view in views.Where(view => maySkip && view.Id is not null))
        {
            var reason = view.Status switch
            {
                null => view.IsForeign ? "belongs to another cluster" : "does not respond",
                { } own when needsBestCopy && (own.Revision, own.LastIndex) != (status.Revision, status.LastIndex) =>
                    $"has an older copy than {status.Node} (revision {own.Revision}, log entry {own.LastIndex})",
                _ => null,
            };
            if (reason is null)
            {
                continue;
            }

            // After a crash, a node's rows may be far behind its log until there is a leader.
            if (view.Status is { } other && other.LastIndex > status.LastIndex)
            {
                return (
                    [],
                    $"there is no leader, and no node has the best copy: {status.Node} has applied the most writes, "
                        + $"but the Raft log of {other.Node} has entries that {status.Node} lacks"
                );
            }

            skipped.Add(view.Id!);
            await context.Terminal.Error.WriteLineAsync($"raftctl: {view.Id} {reason}, and is skipped");
        }

        var usable = status.Members.Where(member =>
            member.Url is not null && (named is null || member.Id == named) && !skipped.Contains(member.Id)
        );
        return (InOrderOfPreference(usable, status.Leader?.Id, views), null);
    }

    private static List<MemberInfo> InOrderOfPreference(
        IEnumerable<MemberInfo> usable,
        string? leader,
        IEnumerable<NodeView> views
    )
    {
        var members = usable
            .OrderBy(member => member.Id == leader)
            .ThenBy(member => member.Id != leader && member.Role == "learner")
            .ThenBy(member => member.Lag ?? 0)
            .ThenBy(member => member.Id, StringComparer.Ordinal)
            .ToList();

        // Behind a mapped port or a tunnel, only the endpoint that the user gave leads to its node, so try that too.
        var throughEndpoints =
            from member in members
            join view in views on member.Id equals view.Status?.Node
            where view.Url != member.Url
            select member with
            {
                Url = view.Url,
            };
        return [.. members, .. throughEndpoints];
    }
}
