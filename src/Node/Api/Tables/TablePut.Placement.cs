using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Api;

/// <content>Decides which members store a table without a leader.</content>
internal partial class TablePut
{
    /// <summary>
    /// A placed table's id is the revision that creates it, and such ids have a limit. That revision is not known yet,
    /// so a quarter of the range is left as a margin.
    /// </summary>
    private static bool HasPlacedTableIdsLeft(NodeServices node) =>
        node.Store.Applied.Revision < StorageKeys.PlacedTableIdLimit / 4 * 3;

    /// <summary>Whether a numeric <c>n</c> requests a placed table.</summary>
    private bool WantsPlacement(RequestContext request, LeaderlessSettings requested, int voters)
    {
        // An existing table stays as it is. Only a placed table has partitions.
        if (RequestRouter.Find(request.Node, table) is { } found)
        {
            return found.Definition.Leaderless?.Partitions > 0;
        }

        if (requested.Partitions > 0 || requested.N != voters)
        {
            return true;
        }

        // Here n is the number of voters, which may mean "every voter". So the table is placed only if no learner stays
        // one: rows that are placed on one would not be found by a quorum of the voters.
        return !request.Node.Consensus.Status.Members.Any(static member =>
            member.Configured is { IsVoter: false, IsReplica: false, Promotion: not Promotion.Auto }
        );
    }

    /// <summary>
    /// Decides the numbers of replicas of a table without a leader, and chooses the first layout of a new placed table.
    /// </summary>
    private Problem? DecidePlacement(
        RequestContext request,
        Table? found,
        ref TableDefinition definition,
        out Operation[] layout
    )
    {
        layout = [];
        if (definition.Leaderless is not { } options)
        {
            return null;
        }

        var node = request.Node.Leaderless;
        var size = new ClusterSize(
            // A node without the service for such tables does not know the voters, and accepts any n.
            Voters: node?.Voters ?? options.N ?? int.MaxValue,
            Members: _mayPlace ? node!.MembersWithWeight : 0,
            MayPlace: _mayPlace,
            HasIdsLeft: HasPlacedTableIdsLeft(request.Node)
        );
        if (PlacedDefinition.Decide(found?.Definition.Leaderless, size, ref options) is { } fault)
        {
            return Problem.Malformed(fault.Path, $"{fault.Path} {fault.Detail}");
        }

        definition = definition with { Leaderless = options };
        var isNewPlacedTable = found is null && options.Partitions != 0;
        if (!isNewPlacedTable)
        {
            return null;
        }

        if (node!.PlaceNewTable(table, options.N!.Value, options.Partitions) is not { } first)
        {
            return new Problem(
                ProblemCode.TooFewCopies,
                $"too few members respond and have free space for {options.N} replicas; nothing was done"
            )
            {
                Retryable = true,
            };
        }

        layout = [first];
        return null;
    }
}
