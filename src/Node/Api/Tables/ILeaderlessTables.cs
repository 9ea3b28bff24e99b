using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Core.Routing;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>
/// The core calls this for tables without a leader. It stores their definitions in the log, and knows nothing of their
/// rows, which are on the replicas.
/// </summary>
internal interface ILeaderlessTables
{
    TableRouter Tables { get; }

    /// <summary>How many replicas a row has in a table that is not placed.</summary>
    int Voters { get; }

    /// <summary>How many members may store partitions of a placed table.</summary>
    int MembersWithWeight { get; }

    /// <summary>How many rows of this node's replica have several concurrent versions.</summary>
    int OpenConflicts { get; }

    /// <summary>How often a row has acquired several versions, in the tables with this rule.</summary>
    long FoundConflicts(ConflictRule rule);

    /// <summary>Finds out which members respond, for <see cref="PlaceNewTable"/>.</summary>
    Task PollMembersAsync(TimeSpan timeout, CancellationToken cancellation);

    /// <summary>The write that stores a table's first layout; null if too few members can hold its rows.</summary>
    Operation? PlaceNewTable(string table, int replicas, int partitions);

    /// <summary>Adds a member's zone and weight.</summary>
    MemberBody WithPlacement(MemberBody member);

    /// <summary>The zone that the placement settings give a member; null for none.</summary>
    string? ZoneOf(string member);

    /// <summary>The id of a member's replica, as the leader has last recorded it; 0 if it has not.</summary>
    ulong RecordedDiskOf(string member);

    IReadOnlyList<ShardedTableFacts> ShardedTables();

    /// <summary>Reads all rows from a majority of the replicas, until a page fails the check.</summary>
    /// <param name="check">Gets the values of a page, and returns an error or null.</param>
    /// <returns>That error, or why the rows can't be read; otherwise null.</returns>
    ValueTask<Problem?> CheckRowsAsync(
        Table table,
        Func<IEnumerable<ReadOnlyMemory<byte>>, Problem?> check,
        CancellationToken cancellation
    );

    /// <summary>Waits until a majority of the replicas know of a drop, and briefly for the others.</summary>
    /// <param name="rows">Has the revision before the drop. It is used only until the method returns.</param>
    Task<Result> ConfirmDropAsync(RequestContext request, IRowReader rows, Table table, Result.Dropped dropped);

    /// <summary>Responds with a range of rows.</summary>
    ValueTask ReadRangeAsync(RequestContext request, Table table, RangeQuery query);

    /// <summary>Lists the rows that have an open conflict in any replica that responds.</summary>
    /// <param name="start">The first key; null to start at the beginning.</param>
    ValueTask<IReadOnlyList<ConflictView>> ListConflictsAsync(
        RequestContext request,
        Table table,
        byte[]? start,
        int maxRows
    );
}
