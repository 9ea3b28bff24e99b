using System.Collections.Immutable;

namespace RaftCluster.Node.Features.Backups;

/// <summary>How a backup reads the rows of tables without a leader.</summary>
/// <param name="IsLocal">Whether fewer replicas than a majority are enough.</param>
/// <param name="AsFile">Whether to write them as a file, for an older client that knows only backup format 2.</param>
/// <param name="AllowsPartial">Whether to leave out the tables that have too few replicas, instead of failing.</param>
internal readonly record struct LeaderlessBackupOptions(
    bool IsLocal = false,
    bool AsFile = false,
    bool AllowsPartial = false
);

/// <summary>
/// The part of a backup that has the rows of tables without a leader. They are normally streamed in pieces, and the
/// header lists their tables. The older format 2 has them as one more file, whose length the header must state.
/// </summary>
/// <param name="file">The same rows in a file, for format 2; null to stream them.</param>
internal sealed class BackupReplicas(IReplicaRows rows, ReplicasFile? file, TimeProvider time) : IDisposable
{
    /// <inheritdoc cref="BackupHeader.Missing"/>
    public ImmutableArray<MissingTable> Missing { get; init; }

    /// <summary>Returns the header with this part added.</summary>
    public BackupHeader AddTo(BackupHeader header) =>
        file is null
            ? header with
            {
                Leaderless = rows.Tables,
                Missing = Missing,
                IncompleteTables = rows.IncompleteTables,
            }
            : header with
            {
                Files = header.Files.IsDefault ? [file.File] : header.Files.Add(file.File),
                IncompleteTables = rows.IncompleteTables,
            };

    /// <summary>Writes the part.</summary>
    public async ValueTask WriteAsync(BackupWriter writer, CancellationToken token)
    {
        if (file is not null)
        {
            await writer.WriteFileAsync(file.File, file.Path, token);
            return;
        }

        // The rows come from the live replicas, minutes after the time in the header if the upload is slow.
        await writer.WriteLeaderlessRowsAsync(rows, token);
        await writer.WriteLeaderlessTimeAsync(time.GetUtcNow(), token);
    }

    public void Dispose() => file?.Dispose();
}
