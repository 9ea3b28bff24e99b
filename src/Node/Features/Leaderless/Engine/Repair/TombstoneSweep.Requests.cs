using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class removes the tombstones of deleted rows in passes, and this part sends its requests to the members. Each
/// pass ends by raising the generation, a counter that all members share, to <c>_lastPassGeneration</c>. The next pass
/// removes the tombstones that were on all replicas by then. No tombstone is removed while even one member is silent,
/// because that member may still have a deleted row, and would bring it back once the tombstone is gone.
/// <para>
/// A placed table is split into partitions, each stored by some members, its owners (<c>ReplicaSet</c>). Any other
/// table is stored by all voters. In <see cref="ReplicaNodes"/>, <c>Nodes</c> are the voters, and <c>Configuration</c>
/// changes whenever the members do. <c>server.RequestAsync</c> returns null if a request fails or is rejected.
/// </para>
/// </content>
internal sealed partial class TombstoneSweep
{
    /// <summary>
    /// Whether no member outside a partition's owners has had rows of it since the last pass. Such hinted rows are kept
    /// for an unreachable owner, and get no tombstones. So delivering one after the tombstone is gone would bring a
    /// deleted row back. Having none now is not enough: one that was sent since may still be in flight.
    /// </summary>
    private async Task<bool> HadNoHintedRowsAsync(SweptPartition swept, CancellationToken stop)
    {
#if CHAOS
        // A deliberate bug, which the chaos tests must detect.
        if (StateMachine.Mutant.Is(StateMachine.PlacementMutants.SweepIgnoresHintedRows))
        {
            return true;
        }
#endif
        // The ping makes the member finish its queued writes first, which may include hinted rows.
        ReplicaRequest[] requests =
        [
            ReplicaRequest.ForTable(ReplicaRequestKind.Ping, swept.Partition),
            ReplicaRequest.ForTable(ReplicaRequestKind.HintedRows, swept.Partition),
        ];
        // In a table that is not placed, every member gets the tombstones, so there is none to ask.
        var nonOwners = swept.ReplicaSet.IsPlaced
            ? swept.Members.Nodes.Concat(swept.Members.Learners).Except(swept.ReplicaSet.Nodes)
            : [];
        var responses = await Task.WhenAll(nonOwners.Select(node => server.RequestAsync(node, requests, stop)));

        // The second response has the last generation in which the member had hinted rows. For example, if the last
        // pass ended by starting generation 8 (_lastPassGeneration), 7 is safe, and 8 is not.
        return Array.TrueForAll(
            responses,
            reply => reply is not null && new HintedRowsReply(reply[1]).HasHadNoRowsSince(_lastPassGeneration)
        );
    }

    /// <summary>
    /// Exchanges the gossip state, which has the generations, with every member. A ping must name a table, and any will
    /// do.
    /// </summary>
    /// <returns>
    /// The time of the slowest clock, in microseconds since 1970, so that one fast clock expires no row; null if a
    /// member did not respond.
    /// </returns>
    private async Task<long?> PingAllAsync(ReplicaNodes members, long table, CancellationToken stop)
    {
        var responses = await SendToMembersAsync(
            members,
            [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table)],
            stop
        );
        return responses?.Min(member => PingReply.Of(member[0]).Time);
    }

    /// <summary>The time of the slowest clock among the responding voters; null if they are no majority.</summary>
    private async Task<long?> PingMajorityAsync(ReplicaNodes members, long table, CancellationToken stop)
    {
        ReplicaRequest[] ping = [ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table)];
        var responses = await Task.WhenAll(members.Nodes.Select(node => server.RequestAsync(node, ping, stop)));
        var times = responses.OfType<ReplicaResponse[]>().Select(response => PingReply.Of(response[0]).Time).ToList();
        return times.Count >= members.Majority ? times.Min() : null;
    }

    /// <summary>
    /// Sends requests to all replicas that get a partition's tombstones; null if one fails, or the replicas have
    /// changed meanwhile. Those are the owners of a placed partition, and otherwise all members: a learner may have
    /// rows from its time as a voter. If <paramref name="keepsRecords"/> is false, each record from another node is cut
    /// to one byte, so an empty one still differs from the others.
    /// </summary>
    private async Task<List<ReplicaResponse[]>?> SendToReplicasAsync(
        SweptPartition swept,
        List<ReplicaRequest> requests,
        CancellationToken stop,
        bool keepsRecords = true
    )
    {
        var (members, partition, replicaSet, _) = swept;
        if (!replicaSet.IsPlaced)
        {
            return await SendToMembersAsync(members, requests, stop, keepsRecords);
        }

        // This node is the first owner, because only that one sweeps a placed partition. Go backward, so that it
        // removes its own tombstones last. After a failure it then still has them, and the next pass tries again.
        var responses = new List<ReplicaResponse[]>();
        for (var at = replicaSet.Nodes.Length - 1; at >= 0; at--)
        {
            var reply = await server.RequestAsync(replicaSet.Nodes[at], requests, stop, keepsRecords: keepsRecords);
            // A member that has lost its disk responds with another disk id than the layout names, and does not count.
            if (reply is null || !Array.TrueForAll(reply, response => replicaSet.IsFromExpectedDisk(at, response)))
            {
                return null;
            }

            responses.Add(reply);
        }

        // A replica that was added meanwhile has not received these requests.
        var hasSameReplicas =
            services.ReplicasOf(partition).Version == replicaSet.Version
            && services.Gossip.Membership.Configuration == members.Configuration;
        return hasSameReplicas ? responses : null;
    }

    /// <summary>
    /// Sends requests to every member; null if one fails, or the members have changed meanwhile. This node comes last,
    /// so after a failure it still has the tombstones that remain elsewhere.
    /// </summary>
    private async Task<List<ReplicaResponse[]>?> SendToMembersAsync(
        ReplicaNodes members,
        List<ReplicaRequest> requests,
        CancellationToken stop,
        bool keepsRecords = true
    )
    {
        var responses = new List<ReplicaResponse[]>();
        var others = members.Learners.Concat(members.Nodes).Where(node => node != services.Options.Node);
        foreach (var node in others.Append(services.Options.Node))
        {
            if (await server.RequestAsync(node, requests, stop, keepsRecords: keepsRecords) is not { } responded)
            {
#if CHAOS
                if (StateMachine.Mutant.Is(StateMachine.Mutant.ForgetWhileAway))
                {
                    continue;
                }

#endif
                return null;
            }

            responses.Add(responded);
        }

        return services.Gossip.Membership.Configuration == members.Configuration ? responses : null;
    }
}
