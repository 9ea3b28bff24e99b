using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>Turns a request's consistency, durability and <see cref="ReplicaOptions"/> into quorums.</summary>
internal static class RequestedQuorums
{
    /// <summary>Reads the options of a read.</summary>
    /// <param name="n">How many replicas the client expects the table to have; null if not specified.</param>
    /// <param name="rowOptions">The options; a null in them means the table's default.</param>
    /// <returns>The validation error; null if they are valid.</returns>
    public static Problem? OfRead(RequestContext request, Table table, int? n, out RowOptions rowOptions)
    {
        var options = request.Options;
        var replicas = request.Options.Replicas;
        // An explicit request for a linearizable read is strict: it needs a majority and is not sloppy, whatever the
        // table's defaults are. An explicit r takes precedence.
        var isStrict =
            replicas?.R is null && options.SpecifiesConsistency && options.Consistency == ReadConsistency.Linearizable;
        var r = replicas?.R;
        if (isStrict)
        {
            r = AtLeastMajority(request, table, table.Definition.Leaderless!.R);
        }
        else if (r is null && options.Consistency == ReadConsistency.Local)
        {
            // A local read accepts whatever a single replica has.
            r = 1;
        }

        rowOptions = new RowOptions(R: r, Sloppy: replicas?.Sloppy ?? (isStrict ? false : null), N: n);
        // A read may have If-None-Match. A write may have no conditional header (Condition) at all.
        if (options.IfMatch is not null)
        {
            return ConditionNotSupported(HeaderNames.IfMatch);
        }

        if (replicas?.W is not null)
        {
            return Problem.Malformed("w", "w (the write quorum) applies only to writes; for a read, use r");
        }

        if (replicas?.Resolve is not null)
        {
            return Problem.Malformed(HeaderNames.Resolve, "Raft-Resolve applies only to writes");
        }

        return null;
    }

    /// <summary>Reads the options of a write.</summary>
    /// <param name="n">How many replicas the client expects the table to have; null if not specified.</param>
    /// <param name="rowOptions">The options; a null in them means the table's default.</param>
    /// <returns>The validation error; null if they are valid.</returns>
    public static Problem? OfWrite(RequestContext request, Table table, int? n, out RowOptions rowOptions)
    {
        var options = request.Options;
        var replicas = request.Options.Replicas;

        // An explicit durability is strict: it overrides the table's default w, and is not sloppy. An explicit w takes
        // precedence.
        var isStrict = replicas?.W is null && options.SpecifiesDurability;
        var w = replicas?.W;
        if (isStrict)
        {
            w =
                options.Durability == Durability.All
                    ? RowOptions.All
                    : AtLeastMajority(request, table, table.Definition.Leaderless!.W);
        }

        rowOptions = new RowOptions(W: w, Sloppy: replicas?.Sloppy ?? (isStrict ? false : null), N: n);
        if (options.Condition is { } header)
        {
            return ConditionNotSupported(header);
        }

        if (!options.Fences.IsEmpty)
        {
            return Problem.Malformed(
                HeaderNames.Fence,
                "Raft-Fence applies only to tables with a leader: without one, "
                    + "no node can check whether a lock is still held; nothing was done"
            );
        }

        if (options.Durability == Durability.Leader)
        {
            return Problem.Malformed(
                HeaderNames.Durability,
                "Raft-Durability: leader does not apply to a leaderless table: use w=1 to get a response as soon as "
                    + "one replica has the write; nothing was done"
            );
        }

        if (replicas?.R is not null)
        {
            return Problem.Malformed("r", "r (the read quorum) applies only to reads; for a write, use w");
        }

        // The leader tells from the table's definition whether a dead voter may have the last copy of a row.
        if (
            request.Node.Options.ReplaceDeadVoters is not null
            && rowOptions.FewestCopiesIn(table) is { } copies
            && copies <= ReplicasOf(request, table) / 2
            && copies < (new RowOptions().FewestCopiesIn(table) ?? int.MaxValue)
        )
        {
            var option = replicas?.Sloppy is true ? "sloppy" : "w";
            return Problem.Malformed(
                option,
                "with --replace-dead-voters, only a table's definition can allow writes to less than a majority: "
                    + $"set {option} there; nothing was done"
            );
        }

        return null;
    }

    public static int ReplicasOf(RequestContext request, Table table)
    {
        var node = request.Node.Get<LeaderlessNode>();
        return Partitions.IsPlaced(table) ? node.Placement.MaxReplicasOf(table) : node.Replicas;
    }

    /// <summary>
    /// Returns the quorum size for a strict request: a majority, or null (use the table's default) if that default is
    /// already at least a majority.
    /// </summary>
    private static int? AtLeastMajority(RequestContext request, Table table, int? tableDefault)
    {
        var replicas = ReplicasOf(request, table);
        // All is a marker, not a count. A table without a default (null) uses a majority anyway, and null compares as
        // false.
        var isBelowMajority = tableDefault != RowOptions.All && tableDefault <= replicas / 2;
        return isBelowMajority ? RowOptions.Majority : null;
    }

    private static Problem ConditionNotSupported(string header) =>
        Problem.Malformed(
            header,
            $"{header} can't be enforced in a leaderless table, where two writes may happen at once: use a table with "
                + "a leader, or \"conflicts\":\"record\" and Raft-Resolve; nothing was done"
        );
}
