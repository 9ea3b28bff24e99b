using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Checks;

/// <summary>
/// Checks the status that nodes report: each term has at most one leader, terms and positions never decrease, and all
/// nodes have the same state at the same index.
/// </summary>
internal static class ViewCheck
{
    /// <summary>Checks all views.</summary>
    /// <param name="views">In the order in which they came.</param>
    /// <param name="faults">The faults. A node's position may decrease after a fault has wiped its disk.</param>
    public static IEnumerable<Violation> Judge(
        IReadOnlyCollection<ViewRecord> views,
        IReadOnlyCollection<FaultRecord> faults
    ) => [.. Leaders(views), .. Terms(views, faults), .. States(views), .. Positions(views, faults)];

    /// <summary>
    /// Uses only what leaders report about themselves. A follower may still name the previous term's leader when it
    /// already knows the new term.
    /// </summary>
    private static IEnumerable<Violation> Leaders(IEnumerable<ViewRecord> views)
    {
        var leaders = new Dictionary<long, ViewRecord>();
        foreach (var view in views.Where(view => view.Role == "leader"))
        {
            if (!leaders.TryAdd(view.Term, view) && leaders[view.Term].Node != view.Node)
            {
                yield return new Violation(
                    Promise.OneLeaderATerm,
                    $"term {view.Term}",
                    $"{leaders[view.Term].Node} alone",
                    $"{view.Node} says that it leads, too"
                );
            }
        }
    }

    private static IEnumerable<Violation> Terms(
        IEnumerable<ViewRecord> views,
        IReadOnlyCollection<FaultRecord> faults
    ) =>
        from node in views.GroupBy(view => view.Node)
        from pair in node.OrderBy(view => view.Begin).Zip(node.OrderBy(view => view.Begin).Skip(1))
        where
            pair.Second.Term < pair.First.Term
            && !faults.Any(fault =>
                IsMembership(fault)
                && fault.Nodes.Contains(node.Key)
                && fault.Begin <= pair.Second.End
                && pair.First.Begin <= fault.End
            )
        select new Violation(
            Promise.OneLeaderATerm,
            $"the term of {node.Key}",
            $"{pair.First.Term} or more",
            $"{pair.Second.Term}"
        );

    /// <summary>
    /// A member that rejoins after its removal, or loses its disk, has no term yet. An old folder has an old term.
    /// </summary>
    private static bool IsMembership(FaultRecord fault) =>
        fault.Fault
            is "membership"
                or "overlapping-changes"
                or "new-replica"
                or "lose-disk"
                or "lose-disk-paused"
                or "lose-disk-isolated"
                or "late-mount"
                or "old-folder"
                or "old-disk";

    private static IEnumerable<Violation> States(IEnumerable<ViewRecord> views)
    {
        var states = new Dictionary<long, ViewRecord>();
        foreach (var view in views)
        {
            if (
                !states.TryAdd(view.Applied, view)
                && states[view.Applied] is var other
                && (other.StateHash, other.Revision) != (view.StateHash, view.Revision)
            )
            {
                yield return new Violation(
                    Promise.NodesAreEqual,
                    $"index {view.Applied}",
                    $"as on {other.Node}: revision {other.Revision}, state {other.StateHash}",
                    $"on {view.Node}: revision {view.Revision}, state {view.StateHash}"
                );
            }
        }
    }

    /// <summary>
    /// The highest applied index across all nodes never decreases, because a majority has stored those entries.
    /// </summary>
    private static IEnumerable<Violation> Positions(
        IReadOnlyCollection<ViewRecord> views,
        IReadOnlyCollection<FaultRecord> faults
    )
    {
        var newest = new Dictionary<string, ViewRecord>();
        foreach (var view in views)
        {
            if (
                newest.TryGetValue(view.Node, out var before)
                && before.Revision > view.Revision
                && !faults.Any(fault =>
                    fault.Begin <= view.End && before.Begin <= fault.End && fault.Nodes.Contains(view.Node)
                )
            )
            {
                yield return new Violation(
                    Promise.NodesAreEqual,
                    $"the revision of {view.Node}, which nothing was done to",
                    $"{before.Revision} or more",
                    $"{view.Revision}"
                );
            }

            newest[view.Node] = view;
        }
    }
}
