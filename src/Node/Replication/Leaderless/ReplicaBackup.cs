using System.Buffers;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Reads the rows of all tables without a leader for one backup. Like a range read, it merges pages from every replica
/// that responds, so it needs no disk space and can start sending at once. Tombstones are left out, because a restore
/// starts from a single replica.
/// </summary>
internal sealed class ReplicaBackup : IReplicaRows
{
    /// <summary>This many bytes may be written to a file even on a low disk.</summary>
    private const long BytesAllowedOnLowDisk = 1 << 20;

    private const int FileBufferBytes = 128 << 10;

    private readonly LeaderlessServices _services;
    private readonly RowPages _pages;
    private readonly ReplicaServer _server;
    private readonly Table[] _tables;

    /// <summary>Whether a local backup was requested: one that accepts fewer replicas than a majority.</summary>
    private readonly bool _acceptsMinority;

    /// <summary>
    /// Each voter's responses to one ping for each table; null if it did not respond. They tell its clock, and how
    /// complete its replica of each table is.
    /// </summary>
    private readonly Task<ReplicaResponse[]?>[] _pings;

    private ReplicaBackup(
        LeaderlessServices services,
        RowPages pages,
        ReplicaServer server,
        Table[] tables,
        bool isLocal
    )
    {
        _services = services;
        _pages = pages;
        _tables = tables;
        _acceptsMinority = isLocal;
        _server = server;
        var pings = Array.ConvertAll(tables, table => ReplicaRequest.ForTable(ReplicaRequestKind.Ping, table.Created));
        _pings =
        [
            .. services.Gossip.Membership.Nodes.Select(node =>
                server.RequestAsync(node, pings, CancellationToken.None, PeerChannel.CopyReads)
            ),
        ];
    }

    /// <summary>The ids of the tables. A table's id is the revision that created it.</summary>
    public ImmutableArray<long> Tables => [.. _tables.Select(table => table.Created)];

    /// <summary>Starts a backup, after checking that enough replicas respond.</summary>
    /// <param name="services">The shared services.</param>
    /// <param name="pages">Reads pages from the replicas.</param>
    /// <param name="server">Sends requests to any replica.</param>
    /// <param name="isLocal">Whether fewer replicas than a majority are enough.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <returns>Null when there are no such tables.</returns>
    /// <exception cref="IOException">Too few replicas respond.</exception>
    public static async Task<IReplicaRows?> StartAsync(
        LeaderlessServices services,
        RowPages pages,
        ReplicaServer server,
        bool isLocal,
        CancellationToken stop
    )
    {
        Table[] tables = [.. services.Tables.Leaderless.OrderBy(table => table.Created)];
        if (tables.Length == 0)
        {
            return null;
        }

        // After a start, other members must first have had the chance to detect that this folder was rolled back.
        await services.Witnesses.WaitForGreetingAsync(stop).ConfigureAwait(false);
        // The folder may be from before a recovery or a restore, and its rows can't be used until that is decided.
        if (services.Gossip.FormerHistory is not null)
        {
            throw new IOException($"{services.Options.Node} has yet to sort out its replicas from before a recovery");
        }

        var backup = new ReplicaBackup(services, pages, server, tables, isLocal);
        for (var tableIndex = 0; tableIndex < tables.Length; tableIndex++)
        {
            var table = tables[tableIndex];
            if (Partitions.IsPlaced(table))
            {
                // Reading an empty range checks that enough owners of each partition respond.
                var emptyRange = StorageKeyRange.Of(table.Created) with
                {
                    To = StorageKeys.Of(table.Created, []),
                };
                await backup
                    .ReadPlacedAsync(table, emptyRange, new RowOptions(Sloppy: isLocal), stop)
                    .ConfigureAwait(false);
                continue;
            }

            // Wait only until enough have responded, so that a silent node does not delay the start.
            while (backup.PendingPings() is { Length: > 0 } pending && !backup.HasEnoughReplicas(tableIndex))
            {
                await Task.WhenAny(pending).WaitAsync(stop).ConfigureAwait(false);
            }

            backup.ThrowIfTooFew(table, backup.CountUsableReplicas(tableIndex));
        }

        return backup;
    }

    /// <summary>Reads and encodes the rows, a page at a time. A page is valid until the next is requested.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync([EnumeratorCancellation] CancellationToken stop)
    {
        var responses = await Task.WhenAll(_pings).WaitAsync(stop).ConfigureAwait(false);
        // Expiry is judged by the slowest clock, so that a fast clock removes no row from the backup. Without any
        // response the time is 0, so no row counts as expired.
        var now = responses
            .OfType<ReplicaResponse[]>()
            .Select(replies => PingReply.Of(replies[0]).Time)
            .DefaultIfEmpty()
            .Min();
        var output = new ArrayBufferWriter<byte>();
        foreach (var (tableIndex, table) in _tables.Index())
        {
            for (var remaining = StorageKeyRange.Of(table.Created); !remaining.IsEmpty; )
            {
                // Both read from every replica that responds, and then check that those were enough.
                var page = await (
                    Partitions.IsPlaced(table)
                        ? ReadPlacedAsync(table, remaining, new RowOptions(R: RowOptions.All, Sloppy: true), stop)
                        : ReadPageAsync(table, remaining, CountUsableReplicas(tableIndex), stop)
                ).ConfigureAwait(false);
                output.ResetWrittenCount();
                foreach (var row in page.Rows.Where(row => BelongsInBackup(row.Record, now)))
                {
                    ReplicaDump.Write(output, row);
                }

                yield return output.WrittenMemory;
                remaining = remaining.After(page.Range);
            }
        }
    }

    /// <summary>
    /// Writes all rows into a file in the data folder, for a backup format that states their length first.
    /// </summary>
    public async Task<ReplicasFile> SaveAsync(CancellationToken stop)
    {
        var path = Path.Combine(_services.Options.Data, $"{LocalReplicaManager.BackupPrefix}{Guid.NewGuid():n}");
        // Opening the replica deletes the leftover files of earlier backups, so it must happen before this one exists.
        _services.Local.Open();
        try
        {
            await using var file = new FileStream(
                path,
                FileMode.CreateNew,
                FileAccess.Write,
                FileShare.Read,
                FileBufferBytes
            );
            await foreach (var page in ReadAsync(stop).ConfigureAwait(false))
            {
                if (file.Position + page.Length > BytesAllowedOnLowDisk && _services.Options.IsDiskLow())
                {
                    throw new IOException(
                        $"the disk of {_services.Options.Node} has no space to gather the tables without a leader in a "
                            + "file: request format 3, which needs none, with the newest raftctl or with 'Accept: "
                            + "application/vnd.raftcluster.backup; format=3'"
                    );
                }

                await file.WriteAsync(page, stop).ConfigureAwait(false);
            }

            await file.FlushAsync(stop).ConfigureAwait(false);
            return new ReplicasFile(path, file.Length);
        }
        catch
        {
            File.Delete(path);
            throw;
        }
    }

    /// <summary>
    /// Whether a record goes into the backup: it has a live version, or it can't be read and is kept as it is.
    /// </summary>
    private static bool BelongsInBackup(byte[] record, long now) =>
        ReplicaRecord.TryRead(record) is not { } row || !Tombstones.IsDead(row, now);

    /// <summary>Reads a page of a table that all voters store, merged from all replicas that respond.</summary>
    private async Task<ReplicaPage> ReadPageAsync(
        Table table,
        StorageKeyRange range,
        int usableReplicas,
        CancellationToken stop
    )
    {
        // Query every usable replica, so that the backup also has the rows that only one of them has.
        var options = new RowOptions(
            R: Math.Clamp(usableReplicas, 1, _services.Gossip.Membership.Nodes.Length),
            Sloppy: true
        );
        var (replicaPages, _) = await _pages
            .ReadFromQuorumAsync(table, range, options, reservation: null, stop)
            .ConfigureAwait(false);
        var pages = replicaPages ?? [];
        stop.ThrowIfCancellationRequested();
        ThrowIfTooFew(table, pages.Count);
        var replica = _services.Local.Open();
        // The pages include the local one if this node is a voter (it has an index), and its replica is complete.
        var hasLocalPage =
            _services.Gossip.Membership.LocalIndex >= 0
            && pages.Count > 0
            && replica.Tables.CompletenessOf(table.Created) == Completeness.Complete;
        if (!hasLocalPage)
        {
            // The read may have left the local replica out, as a learner's or an incomplete one. It may still be the
            // only one with a row.
            pages.Add(ReplicaPage.Read(replica, range));
        }

        return _services.Tables.IsDropped(table.Created) ? throw DroppedError(table) : RowPages.Merge(pages);
    }

    /// <summary>
    /// Reads a page of a placed table. Unless the backup is local, it needs a majority of each partition's owners.
    /// </summary>
    private async Task<ReplicaPage> ReadPlacedAsync(
        Table table,
        StorageKeyRange range,
        RowOptions options,
        CancellationToken stop
    )
    {
        var page = new PlacedPage(_services, _server, table, range, options);
        await page.ReadAsync(reservation: null, stop).ConfigureAwait(false);
        stop.ThrowIfCancellationRequested();
        if (_services.Tables.IsDropped(table.Created))
        {
            throw DroppedError(table);
        }

        if (!_acceptsMinority && _services.Layouts.Of(table.Created) is { IsLoading: true })
        {
            throw new IOException(
                $"the rows of {table.Name} are not loaded since the restore: run 'raftctl backup load' first"
            );
        }

        // The default options check for a majority, however many owners were queried.
        if (!_acceptsMinority && page.CheckQuorums(default) is { } few)
        {
            throw new IOException(
                $"only {few.Responded} of {few.Total} owners of a partition of {table.Name} respond, "
                    + "so the backup might lack acknowledged writes: "
                    + $"see 'raftctl table copies {table.Name}', or request a local backup"
            );
        }

        return RowPages.Merge(page.Pages);
    }

    private static IOException DroppedError(Table table) =>
        new($"{table.Name} was dropped while the backup was made: make it again");

    /// <summary>
    /// How many voters have responded so far with a replica that counts for reads, of the table with this index in
    /// <see cref="_tables"/>.
    /// </summary>
    private int CountUsableReplicas(int tableIndex) =>
        _pings.Count(ping =>
            ping is { IsCompletedSuccessfully: true, Result: { } replies }
            && replies[tableIndex].Completeness != Completeness.Incomplete
        );

    private Task<ReplicaResponse[]?>[] PendingPings() => Array.FindAll(_pings, ping => !ping.IsCompleted);

    private bool HasEnoughReplicas(int tableIndex) => AreEnough(CountUsableReplicas(tableIndex));

    private bool AreEnough(int replicas) => _acceptsMinority || replicas >= _services.Gossip.Membership.Majority;

    private void ThrowIfTooFew(Table table, int replicas)
    {
        if (!AreEnough(replicas))
        {
            throw _services.Tables.IsDropped(table.Created)
                ? DroppedError(table)
                : new IOException(
                    $"only {replicas} of {_services.Gossip.Membership.Nodes.Length} replicas of "
                        + $"{table.Name} respond and are complete, so the backup might lack "
                        + $"acknowledged writes: see 'raftctl table copies {table.Name}', or request a local backup"
                );
        }
    }
}
