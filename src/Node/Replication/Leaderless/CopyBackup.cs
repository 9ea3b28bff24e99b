using System.Buffers;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Backups;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Reads the rows of all tables without a leader for one backup. Like a range read, it merges pages from every replica
/// that responds, so it needs no disk space and can start sending at once. Tombstones are left out, because a restore
/// starts from a single replica.
/// </summary>
internal sealed class CopyBackup : ICopyRows
{
    /// <summary>This many bytes may be written to a file even on a low disk.</summary>
    private const long AlwaysRoom = 1 << 20;

    private readonly CopyParts _parts;
    private readonly RowPages _pages;
    private readonly CopyServer _server;
    private readonly Table[] _tables;
    private readonly bool _isLocal;

    /// <summary>Each voter's responses to a ping for each table.</summary>
    private readonly Task<CopyAnswer[]?>[] _pings;

    private CopyBackup(CopyParts parts, RowPages pages, CopyServer server, Table[] tables, bool isLocal)
    {
        _parts = parts;
_pages = pages;
_tables = tables;
_isLocal = isLocal;
        _server = server;
        var pings = Array.ConvertAll(tables, table => CopyRequest.About(CopyQuestion.Ping, table.Created));
        _pings =
            [.. parts.Gossip.Holders.Nodes.Select(
                node => server.AskAsync(node, pings, CancellationToken.None, PeerChannel.CopyReads))];
    }

    /// <inheritdoc/>
    public ImmutableArray<long> Tables => [.. _tables.Select(table => table.Created)];

    /// <summary>Starts a backup, after checking that enough replicas respond.</summary>
    /// <param name="parts">The shared services.</param>
    /// <param name="pages">Reads pages from the replicas.</param>
    /// <param name="server">Sends requests to any replica.</param>
    /// <param name="isLocal">Whether fewer replicas than a majority are enough.</param>
    /// <param name="stop">Cancels the wait.</param>
    /// <returns>Null when there are no such tables.</returns>
    /// <exception cref="IOException">Too few replicas respond.</exception>
    public static async Task<ICopyRows?> BeginAsync(
        CopyParts parts, RowPages pages, CopyServer server, bool isLocal, CancellationToken stop)
    {
        Table[] tables = [.. parts.Tables.Leaderless.OrderBy(table => table.Created)];
        if (tables.Length == 0)
        {
            return null;
        }

        await parts.Witnesses.AwaitGreetingAsync(stop).ConfigureAwait(false);
        if (parts.Gossip.FormerHistory is not null)
        {
            throw new IOException($"{parts.Options.Node} has yet to sort out its replicas from before a recovery");
        }

        var backup = new CopyBackup(parts, pages, server, tables, isLocal);
        for (var at = 0; at < tables.Length; at++)
        {
            if (Partitions.ArePlaced(tables[at]))
            {
                var nothing = PlaceRange.Of(tables[at].Created) with { To = CopyKey.Of(tables[at].Created, []) };
                await backup.ReadPlacedAsync(tables[at], nothing, new RowOptions(Sloppy: isLocal), stop)
                    .ConfigureAwait(false);
                continue;
            }

            // Wait only until enough have responded, so that a silent node does not delay the start.
            while (Array.FindAll(backup._pings, ping => !ping.IsCompleted) is { Length: > 0 } open
                && !backup.IsEnough(backup.Sound(at)))
            {
                await Task.WhenAny(open).WaitAsync(stop).ConfigureAwait(false);
            }

            backup.Require(tables[at], backup.Sound(at));
        }

        return backup;
    }

    /// <inheritdoc/>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync([EnumeratorCancellation] CancellationToken stop)
    {
        var answers = await Task.WhenAll(_pings).WaitAsync(stop).ConfigureAwait(false);
        // Expiry is judged by the slowest clock, so that a fast clock removes no row from the backup.
        var now = answers.OfType<CopyAnswer[]>().Select(told => PingReply.Of(told[0]).Time).DefaultIfEmpty().Min();
        var output = new ArrayBufferWriter<byte>();
        foreach (var (at, table) in _tables.Index())
        {
            for (var left = PlaceRange.Of(table.Created); !left.IsEmpty;)
            {
                var page = await (Partitions.ArePlaced(table)
                    ? ReadPlacedAsync(table, left, new RowOptions(R: RowOptions.All, Sloppy: true), stop)
                    : ReadPageAsync(table, left, Sound(at), stop)).ConfigureAwait(false);
                output.ResetWrittenCount();
                foreach (var row in page.Rows.Where(row => IsKept(row.Record, now)))
                {
                    CopyDump.Write(output, row);
                }

                yield return output.WrittenMemory;
                left = left.Behind(page.Range);
            }
        }
    }

    /// <inheritdoc/>
    public async Task<CopiesFile> SaveAsync(CancellationToken stop)
    {
        var path = Path.Combine(_parts.Options.Data, $"{OwnCopy.BackupPrefix}{Guid.NewGuid():n}");
        // Opening the replica deletes such files, so it must happen first.
        _parts.Own.Open();
        try
        {
            await using var file = new FileStream(
                path, FileMode.CreateNew, FileAccess.Write, FileShare.Read, 128 << 10);
            await foreach (var page in ReadAsync(stop).ConfigureAwait(false))
            {
                if (file.Position + page.Length > AlwaysRoom && _parts.Options.IsDiskLow())
                {
                    throw new IOException(
                        $"the disk of {_parts.Options.Node} has no space to gather the tables without a leader in a "
                        + $"file: request format 3, "
                        + "which needs none, with the newest raftctl or with 'Accept: "
                        + "application/vnd.raftcluster.backup; format=3'");
                }

                await file.WriteAsync(page, stop).ConfigureAwait(false);
            }

            await file.FlushAsync(stop).ConfigureAwait(false);
            return new CopiesFile(path, file.Length);
        }
        catch
        {
            File.Delete(path);
            throw;
        }
    }

    /// <summary>A record that can't be read goes into the backup as it is.</summary>
    private static bool IsKept(byte[] record, long now) =>
        CopyRecord.TryRead(record) is not { } row || !Tombstones.IsDead(row, now);

    private async Task<CopyPage> ReadPageAsync(Table table, PlaceRange range, int sound, CancellationToken stop)
    {
        var options = new RowOptions(R: Math.Clamp(sound, 1, _parts.Gossip.Holders.Nodes.Length), Sloppy: true);
        var pages = (await _pages.AskAsync(table, range, options, share: null, stop).ConfigureAwait(false)).Pages
            ?? [];
        stop.ThrowIfCancellationRequested();
        Require(table, pages.Count);
        var copy = _parts.Own.Open();
        if (_parts.Gossip.Holders.Own < 0 || pages.Count == 0
            || copy.Tables.CompletenessOf(table.Created) != Completeness.Complete)
        {
            // A replica that does not count for reads may still be the only one with a row.
            pages.Add(CopyPage.Read(copy, range));
        }

        return _parts.Tables.IsDropped(table.Created) ? throw Dropped(table) : RowPages.Merge(pages);
    }

    private async Task<CopyPage> ReadPlacedAsync(
        Table table, PlaceRange range, RowOptions options, CancellationToken stop)
    {
        var page = new PlacedPage(_parts, _server, table, range, options);
        await page.GatherAsync(share: null, stop).ConfigureAwait(false);
        stop.ThrowIfCancellationRequested();
        if (_parts.Tables.IsDropped(table.Created))
        {
            throw Dropped(table);
        }

        if (!_isLocal && _parts.Layouts.Of(table.Created) is { IsLoading: true })
        {
            throw new IOException(
                $"the rows of {table.Name} are not loaded since the restore: run 'raftctl backup load' first");
        }

        return _isLocal || page.Lack(default) is not { } few ? RowPages.Merge(page.Pages) : throw new IOException(
            $"only {few.Answered} of {few.Of} owners of a partition of {table.Name} respond, so the backup might lack "
            + $"acknowledged writes: see 'raftctl table copies {table.Name}', or request a local backup");
    }

    private static IOException Dropped(Table table) =>
        new($"{table.Name} was dropped while the backup was made: make it again");

    private int Sound(int table) => _pings.Count(ping =>
        ping is { IsCompletedSuccessfully: true, Result: { } told }
            && told[table].Completeness != Completeness.Incomplete);

    private bool IsEnough(int copies) => _isLocal || copies >= _parts.Gossip.Holders.Majority;

    private void Require(Table table, int copies)
    {
        if (!IsEnough(copies))
        {
            throw _parts.Tables.IsDropped(table.Created) ? Dropped(table) : new IOException(
                $"only {copies} of {_parts.Gossip.Holders.Nodes.Length} replicas of {table.Name} respond and are "
                + $"complete, so the backup might lack "
                + $"acknowledged writes: see 'raftctl table copies {table.Name}', or request a local backup");
        }
    }
}
