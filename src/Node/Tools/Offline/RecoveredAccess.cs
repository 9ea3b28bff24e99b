using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Finds what is later than the rows of a recovery, for <see cref="RestoredAccess"/>: the stores of all directories,
/// the archives that their nodes wrote to, and the backups that the operator names.
/// </summary>
internal static class RecoveredAccess
{
    public const string Option = "--backups";

    /// <summary>The options with a value that <c>recover</c> takes for this.</summary>
    public static string[] Options { get; } = [Option, .. BackupLocation.Options.Except(["--history"])];

    /// <param name="recovery">One whose rehearsal has succeeded.</param>
    /// <param name="folders">All that the operator has named.</param>
    /// <exception cref="BackupException">A named backup does not exist, or an option is invalid.</exception>
    public static async Task<RestoredAccess> FindAsync(
        Recovery recovery,
        IReadOnlyList<SurvivingFolder> folders,
        OfflineArguments arguments,
        TextWriter error
    )
    {
        var (chosen, trial) = (recovery.Newest!, recovery.Trial!);
        var historyId = chosen.Members?.Nonce > 0 ? $"{Recovery.HistoryIdOf(chosen):x16}" : null;
        var own = new Incarnation(OwnerOf(chosen.Identity!), historyId);
        var rows = trial.RowsWithLostAccess();
        var after = UnixTime.FromMicroseconds(RowStore.PositionOf(rows).Time);

        // After an entry that is left out, the rows are no longer those of the old cluster.
        using var later = new LaterBackups(rows, own, trial.BeforeSkips, replayed: [], trial.LaterRows, Warn);
        foreach (var folder in folders.Where(folder => folder.Identity is not null))
        {
            foreach (var store in folder.Stores)
            {
                later.ReadStore(store, OwnerOf(folder.Identity!).History);
            }
        }

        var archives = folders.Select(folder => folder.Identity?.LastStart?.Archive).OfType<LastArchive>();
        foreach (var archive in archives.DistinctBy(archive => archive.Location))
        {
            try
            {
                var recorded = arguments.For(
                    archive.Location,
                    ("--s3-endpoint", archive.S3Endpoint),
                    ("--s3-region", archive.S3Region),
                    ("--s3-credentials", archive.S3Credentials),
                    ("--s3-addressing", archive.S3Addressing)
                );
                await ReadAsync(recorded, isNamed: false);
            }
            catch (Exception failed)
                when (failed is BackupException or IOException or UnauthorizedAccessException or StorageException)
            {
                // The archive may have been lost with the nodes, and the cluster is needed all the more.
                later.Access.IsIncomplete = true;
                Warn($"REVOKED TOKENS MAY WORK AGAIN: the archive {archive.Location} can't be read: {failed.Message}");
            }
        }

        foreach (var named in arguments[Option]?.Split(',', StringSplitOptions.RemoveEmptyEntries) ?? [])
        {
            await ReadAsync(arguments.For(named), isNamed: true);
        }

        return later.Access;

        async Task ReadAsync(OfflineArguments place, bool isNamed)
        {
            var path = place.Positional[0];
            if (!BackupLocation.IsUrl(path) && !Path.Exists(path))
            {
                throw new BackupException($"{path} does not exist", ExitCode.DataFolder);
            }

            using var location = new BackupLocation(place, error, waitsOutOutages: isNamed);
            await later.ReadAsync(location, after);
        }

        void Warn(string message) => error.WriteLine($"raftcluster-node: {OneLine.Of(message)}");
    }

    private static BackupOwner OwnerOf(NodeIdentity identity) =>
        new(identity.Cluster, identity.ClusterId, identity.Epoch, identity.Node);
}
