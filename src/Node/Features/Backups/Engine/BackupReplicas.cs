using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Backups;

/// <summary>How a backup reads the rows of tables without a leader.</summary>
/// <param name="IsLocal">Whether fewer replicas than a majority are enough.</param>
/// <param name="AllowsPartial">Whether to leave out the tables that have too few replicas, instead of failing.</param>
internal readonly record struct LeaderlessBackupOptions(bool IsLocal = false, bool AllowsPartial = false);

/// <summary>
/// The part of a backup that has the rows of tables without a leader. They are streamed in pieces, and the header lists
/// their tables.
/// </summary>
internal sealed class BackupReplicas(IReplicaRows rows, TimeProvider time)
{
    /// <inheritdoc cref="BackupHeader.Missing"/>
    public ImmutableArray<MissingTable> Missing { get; init; }

    /// <summary>Returns the header with this part added.</summary>
    public BackupHeader AddTo(BackupHeader header) =>
        header with
        {
            Leaderless = rows.Tables,
            Missing = Missing,
            IncompleteTables = rows.IncompleteTables,
        };

    /// <summary>Writes the part.</summary>
    public async ValueTask WriteAsync(BackupWriter writer, CancellationToken token)
    {
        // The rows come from the live replicas, minutes after the time in the header if the upload is slow.
        await writer.WriteLeaderlessRowsAsync(rows, token);
        await writer.WriteLeaderlessTimeAsync(time.GetUtcNow(), token);
    }
}
