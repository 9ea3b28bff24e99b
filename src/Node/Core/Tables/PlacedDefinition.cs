using System.Numerics;
using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Core.Tables;

/// <summary>The facts about the cluster that a table's replica counts are validated against.</summary>
/// <param name="Members">
/// How many of its members can be given partitions: those whose weight, their share of the partitions, is above 0.
/// </param>
/// <param name="HasIdsLeft">Whether its revision is low enough to be the id of a placed table.</param>
internal readonly record struct ClusterSize(int Voters, int Members, bool MayPlace, bool HasIdsLeft = true);

/// <summary>
/// Reads and validates the settings of a placed table: a table without a leader whose rows are each stored on <c>n</c>
/// of the members instead of on all voters, grouped into <c>partitions</c>. The quorums <c>w</c> and <c>r</c> are how
/// many replicas a write and a read need. Each method returns the validation error, or null.
/// </summary>
internal static class PlacedDefinition
{
    public const int MaxReplicas = 15;

    private const int DefaultPartitions = 256;
    private const string RecreateAdvice =
        "create a new table, and copy the rows with 'raftctl export OLD | raftctl import - --table NEW'";

    public static ValidationError? ReadReplicaCount(JsonElement json, out int? n)
    {
        n = json.ValueKind switch
        {
            JsonValueKind.String when json.GetString()!.Equals("all", StringComparison.OrdinalIgnoreCase) =>
                LeaderlessSettings.All,
            JsonValueKind.Number when WholeNumber.IntOf(json) is >= 1 and var count => count,
            _ => null,
        };
        return n is null
            ? new ValidationError("", "must be a number of replicas (1 or more); without it every voter has a replica")
            : null;
    }

    public static ValidationError? ReadPartitions(JsonElement json, out int partitions)
    {
        partitions = WholeNumber.IntOf(json) ?? 0;
        return BitOperations.IsPow2(partitions) && partitions <= StorageKeys.MaxPartitions
            ? null
            : new ValidationError(
                "",
                $"must be a power of two from 1 to {StorageKeys.MaxPartitions}; without it there are "
                    + $"{DefaultPartitions}"
            );
    }

    /// <summary>
    /// Decides whether a table is placed, and rejects replica counts and quorums that the cluster is too small for.
    /// </summary>
    /// <param name="before">The table's current settings; null for a new table.</param>
    /// <param name="requested">The requested settings; on return, those to store.</param>
    public static ValidationError? Decide(
        LeaderlessSettings? before,
        ClusterSize cluster,
        ref LeaderlessSettings requested
    )
    {
        // A new table is placed if its n is a number ("all" is stored as -1), and the caller allows that. An
        // existing table stays as it is, and is placed if it has partitions.
        var isPlaced = before is null ? requested.N > 0 && cluster.MayPlace : before.Partitions > 0;
        var error = isPlaced ? CheckPlaced(before, cluster, requested) : CheckNotPlaced(before, cluster, requested);
        if (error is not null)
        {
            return error;
        }

        if (isPlaced)
        {
            // A placed table keeps its partitions, and also its n if the request omits it.
            var requestedPartitions = requested.Partitions > 0 ? requested.Partitions : DefaultPartitions;
            requested = requested with
            {
                N = requested.N ?? before!.N,
                Partitions = before?.Partitions ?? requestedPartitions,
            };
        }
        else
        {
            requested = requested with { N = null };
        }

        return CheckQuorums(before, cluster, requested, isPlaced);
    }

    /// <summary>
    /// Rejects a quorum that exceeds the replicas. But a table on all voters may keep an unchanged one from before the
    /// cluster shrank, as w = 4 after going from five voters to three.
    /// </summary>
    private static ValidationError? CheckQuorums(
        LeaderlessSettings? before,
        ClusterSize cluster,
        LeaderlessSettings requested,
        bool isPlaced
    )
    {
        var (replicas, what) = isPlaced ? (requested.N!.Value, "which is n") : (cluster.Voters, "the number of voters");
        if (requested.W > replicas && (isPlaced || requested.W != before?.W))
        {
            return new ValidationError("leaderless.w", $"must be at most {replicas}, {what}");
        }

        return requested.R > replicas && (isPlaced || requested.R != before?.R)
            ? new ValidationError("leaderless.r", $"must be at most {replicas}, {what}")
            : null;
    }

    private static ValidationError? CheckPlaced(
        LeaderlessSettings? before,
        ClusterSize cluster,
        LeaderlessSettings requested
    ) =>
        requested switch
        {
            { N: LeaderlessSettings.All } => new ValidationError(
                "leaderless.n",
                $"can't become all, since the table is sharded: specify a number, or {RecreateAdvice}"
            ),
            // With fewer than 15 members, the next case reports their number as the limit instead.
            { N: > MaxReplicas } when cluster.Members >= MaxReplicas => new ValidationError(
                "leaderless.n",
                $"must be at most {MaxReplicas}"
            ),
            // An existing table may keep or lower its n, even if the cluster has shrunk below it.
            { N: { } n } when n > cluster.Members && n > (before?.N ?? 0) => new ValidationError(
                "leaderless.n",
                $"must be at most {cluster.Members}, the number of members with a weight: add members first"
            ),
            { Partitions: > 0 } when before is not null && requested.Partitions != before.Partitions =>
                new ValidationError(
                    "leaderless.partitions",
                    $"can't change: it is {before.Partitions}. For another number, {RecreateAdvice}"
                ),
            _ => null,
        };

    // Checks a table that is not placed. Every voter has a replica of it, so the request may not ask for anything else.
    private static ValidationError? CheckNotPlaced(
        LeaderlessSettings? before,
        ClusterSize cluster,
        LeaderlessSettings requested
    )
    {
        // Partitions is 0 if the request omits it.
        var meansAllVoters = requested.N is null or LeaderlessSettings.All || requested.N == cluster.Voters;
        if (requested.Partitions == 0 && meansAllVoters)
        {
            return null;
        }

        var path = requested.Partitions > 0 ? "leaderless.partitions" : "leaderless.n";
        if (before is not null)
        {
            return new ValidationError(
                path,
                $"can't be used to shard this existing table, of which each of the {cluster.Voters} voters has a "
                    + $"replica: {RecreateAdvice}"
            );
        }

        if (requested.N > 0 && !cluster.HasIdsLeft)
        {
            return new ValidationError(
                path,
                "can't be used to shard a table, because the cluster's revision was raised too high for the ids of "
                    + "partitions: use \"n\":\"all\""
            );
        }

        // A number as n gets here only if the table or the voters have changed since the request arrived.
        return requested.N > 0
            ? new ValidationError(path, "can't be used to shard the table right now: send the request again")
            : new ValidationError(path, "requires a number for n: without one, every voter has all rows");
    }
}
