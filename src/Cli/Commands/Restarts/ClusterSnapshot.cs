using System.Collections.Immutable;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>A member as the leader sees it, and as it sees itself.</summary>
/// <param name="Listed">The leader's view of the member.</param>
/// <param name="Node">The member's own status and report.</param>
/// <param name="Leader">The leader's; null if none responds.</param>
/// <param name="Redundancy">The nodes' answer, which <c>node can-stop</c> shows too; null if none responds.</param>
internal sealed record MemberSnapshot(
    ListedMember Listed,
    ExaminedNode Node,
    ExaminedNode? Leader,
    RedundancyInfo? Redundancy
)
{
    internal string Id => Listed.Id;

    /// <summary>Null if it is unreachable.</summary>
    internal ClusterStatus? Status => Node.View.Status;

    internal bool IsVoter => Listed.Role == "voter";

    /// <summary>Why the member is unhealthy; null if it is healthy.</summary>
    internal string? Trouble =>
        Node.WhyNotWorking(Leader)
        ?? Status switch
        {
            { IncompleteCopies: > 0 } =>
                $"{Id}'s replica of the leaderless tables is still being copied from the other nodes",
            { Leader: null } => $"{Id} reports no leader",
            { LeaderUnreachable: { } why } => $"{Id} is not ready: {why}",
            _ when Listed.CaughtUp is { } hasCaughtUp => hasCaughtUp ? null : $"{Id} has not caught up with the leader",
            // Before an upgrade, the leader says that only in its list of problems.
            _ => Problems
                .FirstOrDefault(why => why.Code == "unknown" || (why.Code == "member-unavailable" && why.Node == Id))
                ?.Detail,
        };

    /// <summary>
    /// The problem of the redundancy that its restart waits for; null for none. A restart keeps the node's rows, and
    /// must be possible with any table's n. The members and their links are examined directly, because during a change
    /// of their tokens or certificates they may be unable to query each other.
    /// </summary>
    internal string? Objection =>
        (
            Redundancy?.Members.FirstOrDefault(member => member.Id == Id) is { } answer
                ? answer.Reason
                : Problems.ElementAtOrDefault(0)
        ) switch
        {
            { Code: "repairing" or "replacing" or "replica-incomplete" or "unknown" } why => why.Detail,
            // Writes that add data don't rely on a node whose own disk is low, and its restart may bring more space.
            { Code: "disk-low" } why when Status?.Disk is not { Low: true } => why.Detail,
            _ => null,
        };

    private IEnumerable<RedundancyIssue> Problems => Redundancy?.Problems ?? [];
}

/// <summary>
/// The state of all members at one moment, by which a rolling restart decides whether it may stop a node.
/// </summary>
internal sealed record ClusterSnapshot(ImmutableArray<MemberSnapshot> Members, string? Leader)
{
    /// <summary>The read replicas, which are not among the members here. Nothing depends on them.</summary>
    internal ImmutableArray<string> Replicas { get; private init; } = [];

    private int Voters => Members.Count(member => member.IsVoter);

    internal static async Task<ClusterSnapshot> TakeAsync(CommandContext context, RaftClusterClient client)
    {
        var all = (await client.Members.ListAsync(context.Cancellation)).Members;
        var listed = all.Where(member => !member.Replica).ToList();
        var nodes = await Task.WhenAll(listed.Select(member => InspectAsync(context, client, member)));
        var leader = ExaminedNode.LeaderOf(nodes);
        var redundancy = await RedundancyQuery.AskAsync(context, client, nodes.Select(node => node.View));
        return new ClusterSnapshot(
            [.. listed.Zip(nodes, (member, node) => new MemberSnapshot(member, node, leader, redundancy))],
            leader?.Name
        )
        {
            Replicas = [.. all.Where(member => member.Replica).Select(member => member.Id)],
        };
    }

    internal MemberSnapshot? Find(string id) => Members.FirstOrDefault(member => member.Id == id);

    /// <summary>Why a node must not be restarted now; null when it may be.</summary>
    internal string? WhyNotRestartable(string id)
    {
        if (Members.FirstOrDefault(member => member.Status is { Drained: true }) is { } drained)
        {
            return $"{drained.Id} is drained, and could not become the leader: run 'raftctl node undrain "
                + $"{drained.Id}' when its maintenance has ended";
        }

        return Find(id)?.Node.Report?.Certificate?.FilesProblem is { } problem
            ? $"it would fail to rejoin with its current TLS files: {problem}"
            : WhyNotSpared(id) ?? Find(id)?.Trouble ?? Find(id)?.Objection;
    }

    /// <summary>Why the other members can't do without a node, by direct examination; null if they can.</summary>
    private string? WhyNotSpared(string id)
    {
        var left = Voters - (Find(id) is { IsVoter: true } ? 1 : 0);
        var needed = (Voters / 2) + 1;
        if (Leader is null)
        {
            return "the cluster has no leader";
        }

        if (left < needed)
        {
            return $"{needed} of the {Voters} voters are needed to commit anything, "
                + $"and without {id} only {left} would be left";
        }

        // The links of the node itself don't matter while it is stopped, and its restart may be what repairs them.
        var remaining = Members.Where(member => member.IsVoter && member.Id != id).Select(member => member.Node);
        var brokenLinks =
            from node in remaining
            from peer in node.BrokenLinks(remaining)
            select $"{node.Name} can't connect to {peer.Id}: {peer.LinkFailure}";
        return Members
            .Where(member => member.Id != id)
            .Select(member => member.Trouble)
            .Concat(brokenLinks)
            .FirstOrDefault(trouble => trouble is not null);
    }

    private static async Task<ExaminedNode> InspectAsync(
        CommandContext context,
        RaftClusterClient client,
        ListedMember member
    )
    {
        var view = member.Url is { } url
            ? await NodeView.QueryAsync(client, url, context.QueryTimeout, context.Cancellation)
            : new NodeView(member.Id, new Uri("about:blank"), Status: null, "it has no address");
        return await ExaminedNode.QueryAsync(
            client,
            view with
            {
                Id = member.Id,
            },
            context.QueryTimeout,
            context.Terminal.Time,
            context.Cancellation
        );
    }
}
