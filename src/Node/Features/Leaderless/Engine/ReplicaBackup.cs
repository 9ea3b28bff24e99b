using System.Buffers;
using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Backups;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Reads the rows of all tables without a leader for one backup. Like a range read, it merges pages from every replica
/// that responds, so it needs no disk space and can start sending at once. Tombstones are left out: a restore starts
/// from a single replica, so no other one could bring a deleted row back.
/// </summary>
/// <remarks>
/// <c>StartAsync</c> checks that enough replicas respond, so that a backup fails before it has sent anything. Then
/// <c>ReadAsync</c> reads the rows and repeats that check for each page. The replicas must overlap those of every
/// acknowledged write. So unless a "local" backup was requested:
/// <list type="bullet">
/// <item>A table that all voters store needs a majority of the voters, which are pinged at the start.</item>
/// <item>A placed table is split into partitions, and needs <see cref="OwnersNeededFor"/> of each.</item>
/// </list>
/// </remarks>
internal sealed class ReplicaBackup : IReplicaRows
{
    private const int TablesCheckedAtOnce = 16;

    /// <summary>How long a silent voter may delay the start of a local backup.</summary>
    private static readonly TimeSpan _localPingWait = TimeSpan.FromMilliseconds(250);

    private readonly ConcurrentDictionary<string, bool> _incomplete = new();
    private readonly LeaderlessServices _services;
    private readonly RowPages _pages;
    private readonly ReplicaServer _server;
    private readonly Table[] _tables;

    /// <summary>
    /// Whether a "local" backup was requested. It still reads all replicas that respond, but needs no majority.
    /// </summary>
    private readonly bool _acceptsMinority;

    private readonly VoterPings _pings;

    private ReplicaBackup(
        LeaderlessServices services,
        RowPages pages,
        ReplicaServer server,
        Table[] tables,
        bool acceptsMinority
    )
    {
        _services = services;
        _pages = pages;
        _tables = tables;
        _acceptsMinority = acceptsMinority;
        _server = server;
        _pings = new VoterPings(services.Gossip.Membership, server, tables);
    }

    /// <summary>The ids of the tables. A table's id is the revision that created it.</summary>
    public ImmutableArray<long> Tables => [.. _tables.Select(table => table.Created)];

    /// <summary>
    /// In a local backup, the tables of which too few replicas have responded. Otherwise it is the default, and not an
    /// empty list, because a restore recognizes a local backup by that list.
    /// </summary>
    public ImmutableArray<string> IncompleteTables =>
        _acceptsMinority ? [.. _incomplete.Keys.Order(StringComparer.Ordinal)] : default(ImmutableArray<string>);

    /// <summary>Starts a backup, after checking that enough replicas respond.</summary>
    /// <param name="isLocal">Whether fewer replicas than a majority are enough.</param>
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
        await services.Witnesses.WaitForGreetingAsync(stop);

        // A folder from before a recovery or a restore is unusable until it is known which of its tables remain.
        if (services.Gossip.FormerHistory is not null)
        {
            throw new IOException(
                $"{services.Options.Node} has not finished checking its leaderless replicas after a cluster recovery"
            );
        }

        var backup = new ReplicaBackup(services, pages, server, tables, acceptsMinority: isLocal);
        if (isLocal)
        {
            await Task.WhenAny(backup._pings.WhenAllEnded(), Task.Delay(_localPingWait, services.Time, stop));
        }

        var errors = new List<string?>();
        foreach (var chunk in Enumerable.Range(0, tables.Length).Chunk(TablesCheckedAtOnce))
        {
            errors.AddRange(await Task.WhenAll(chunk.Select(index => backup.CheckAsync(index, stop))));
        }

        if (errors.Find(error => error is not null) is not { } firstError)
        {
            return backup;
        }

        // The caller may settle for a partial backup, of the tables that have passed the check.
        Table[] available = [.. tables.Where((_, index) => errors[index] is null)];
        throw new MissingReplicasException(
            firstError,
            [
                .. tables
                    .Where((_, index) => errors[index] is not null)
                    .Select(table => new MissingTable(table.Created, table.Name)),
            ],
            readOthers: () => new ReplicaBackup(services, pages, server, available, isLocal)
        );
    }

    /// <summary>Reads and encodes the rows, a page at a time. A page is valid until the next is requested.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ReadAsync([EnumeratorCancellation] CancellationToken stop)
    {
        // Rows expire by the slowest clock, so that a fast one removes no row from the backup.
        var now = await _pings.SlowestClockAsync(stop);
        var output = new ArrayBufferWriter<byte>();
        foreach (var (tableIndex, table) in _tables.Index())
        {
            for (var remaining = StorageKeyRange.Of(table.Created); !remaining.IsEmpty; )
            {
                var page = await ReadPageAsync(tableIndex, remaining, stop);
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
    /// Whether a record goes into the backup: it has a live version, or it can't be read and is kept as it is.
    /// </summary>
    private static bool BelongsInBackup(byte[] record, long now) =>
        ReplicaRecord.TryRead(record) is not { } row || !Tombstones.IsDead(row, now);

    /// <summary>Returns why a table can't be backed up now; null if it can.</summary>
    private async Task<string?> CheckAsync(int tableIndex, CancellationToken stop)
    {
        try
        {
            var table = _tables[tableIndex];
            await (Partitions.IsPlaced(table) ? CheckOwnersAsync(table, stop) : CheckVotersAsync(tableIndex, stop));
            return null;
        }
        catch (IOException unavailable)
        {
            return unavailable.Message;
        }
    }

    /// <summary>
    /// If a table's writes wait for a majority of a partition's owners, any half of them, rounded up, includes one that
    /// has each write. A higher w does not lower that number, because earlier writes may have had another w. If writes
    /// wait for fewer, or are sloppy, only a read of all members is certain, and the backup settles for a majority.
    /// </summary>
    private static int OwnersNeededFor(Table table)
    {
        var writesReachMajority =
            table.Definition.Leaderless is { Sloppy: false } settings
            && (settings.W is null or RowOptions.Majority or RowOptions.All || settings.W > settings.N / 2);
        return writesReachMajority ? RowOptions.Half : RowOptions.Majority;
    }

    /// <summary>Reads the first page of a range from every replica that responds. Throws if too few do.</summary>
    private Task<ReplicaPage> ReadPageAsync(int tableIndex, StorageKeyRange range, CancellationToken stop)
    {
        var table = _tables[tableIndex];
        return Partitions.IsPlaced(table)
            ? ReadPlacedAsync(table, range, SloppyReadOf(RowOptions.All), stop)
            : ReadFromVotersAsync(table, range, _pings.CountUsableReplicas(tableIndex), stop);
    }

    /// <summary>The options of a read that asks this many replicas, but makes do with fewer (a sloppy read).</summary>
    private static RowOptions SloppyReadOf(int replicas) => new(R: replicas, Sloppy: true);

    /// <summary>
    /// Throws unless enough replicas of a table that all voters store are usable. It waits only for enough pings, so
    /// that a silent node does not delay the start. <c>ReadAsync</c> waits for the rest, to find the slowest clock.
    /// </summary>
    private async Task CheckVotersAsync(int tableIndex, CancellationToken stop)
    {
        while (_pings.Pending() is { Length: > 0 } pending && !HasEnoughReplicas(tableIndex))
        {
            await Task.WhenAny(pending).WaitAsync(stop);
        }

        ThrowIfTooFew(_tables[tableIndex], _pings.CountUsableReplicas(tableIndex));
    }

    /// <summary>Reads a page of a table that all voters store, merged from all replicas that respond.</summary>
    private async Task<ReplicaPage> ReadFromVotersAsync(
        Table table,
        StorageKeyRange range,
        int usableReplicas,
        CancellationToken stop
    )
    {
        // Ask every usable replica, so that the backup also has the rows that only one of them has. But ask for at
        // least a majority: a smaller read does not trust a new voter's replica, which may be the only one left.
        var members = _services.Gossip.Membership;
        var wanted = Math.Max(usableReplicas, members.Majority);

        // Voters may have been removed since the pings, and a read of more replicas than exist is rejected.
        var options = SloppyReadOf(Math.Min(wanted, members.Nodes.Length));

        // The read's own error is ignored, because ThrowIfTooFew decides how many replicas are enough.
        var (replicaPages, _) = await _pages.ReadFromQuorumAsync(table, range, options, reservation: null, stop);
        var pages = replicaPages ?? [];
        stop.ThrowIfCancellationRequested();
        ThrowIfTooFew(table, pages.Count);
        AddLocalPageIfMissing(pages, table, range);
        ThrowIfDropped(table);

        return RowPages.Merge(pages);
    }

    /// <summary>
    /// A quorum read may leave out this node's replica if that lacks writes, as on a learner. Yet the replica may be
    /// the only one with some row, so its page is added here. A duplicate is harmless, because the pages are merged.
    /// </summary>
    private void AddLocalPageIfMissing(List<ReplicaPage> pages, Table table, StorageKeyRange range)
    {
        var replica = _services.Local.Open();
        var isVoter = _services.Gossip.Membership.LocalIndex >= 0;
        var hasLocalPage =
            isVoter && pages.Count > 0 && replica.Tables.CompletenessOf(table.Created) == Completeness.Complete;
        if (!hasLocalPage)
        {
            pages.Add(ReplicaPage.Read(replica, range));
        }
    }

    /// <summary>Throws unless enough owners of each partition of a placed table respond to an empty read.</summary>
    private async Task CheckOwnersAsync(Table table, CancellationToken stop)
    {
        var firstKey = StorageKeys.Of(table.Created, []);
        var emptyRange = new StorageKeyRange(From: firstKey, To: firstKey);
        await ReadPlacedAsync(
            table,
            emptyRange,
            new RowOptions(R: OwnersNeededFor(table), Sloppy: _acceptsMinority),
            stop
        );
    }

    /// <summary>
    /// Reads a page of a placed table. Unless the backup is local, it needs enough of each partition's owners.
    /// </summary>
    private async Task<ReplicaPage> ReadPlacedAsync(
        Table table,
        StorageKeyRange range,
        RowOptions options,
        CancellationToken stop
    )
    {
        var page = new PlacedPage(_services, _server, table, range, options);
        await page.ReadAsync(reservation: null, stop);
        stop.ThrowIfCancellationRequested();
        ThrowIfDropped(table);

        // A restore can leave out the rows of placed tables, to load them later. Until then they would be missing here.
        if (_services.Layouts.Of(table.Created) is { IsLoading: true } && !TryAcceptIncomplete(table))
        {
            throw new IOException(
                $"the rows of {table.Name} have not been loaded since the restore: run 'raftctl backup load' first"
            );
        }

        if (page.CheckQuorums(new RowOptions(R: OwnersNeededFor(table))) is { } few && !TryAcceptIncomplete(table))
        {
            throw new IOException(
                $"only {few.Responded} of {few.Total} owners of a partition of {table.Name} respond, "
                    + "so the backup might lack acknowledged writes: "
                    + $"see 'raftctl table copies {table.Name}', or request a local backup"
            );
        }

        return RowPages.Merge(page.Pages);
    }

    private void ThrowIfDropped(Table table)
    {
        if (_services.Tables.IsDropped(table.Created))
        {
            throw new IOException($"{table.Name} was dropped during the backup: run the backup again");
        }
    }

    private bool HasEnoughReplicas(int tableIndex) =>
        _acceptsMinority || IsMajority(_pings.CountUsableReplicas(tableIndex));

    private bool IsMajority(int replicas) => replicas >= _services.Gossip.Membership.Majority;

    /// <summary>Records that a table may lack rows, and returns whether the backup may continue.</summary>
    private bool TryAcceptIncomplete(Table table)
    {
        _incomplete[table.Name] = true;
        return _acceptsMinority;
    }

    private void ThrowIfTooFew(Table table, int replicas)
    {
        if (!IsMajority(replicas) && !TryAcceptIncomplete(table))
        {
            // Replicas reject a dropped table, which looks as if too few had responded.
            ThrowIfDropped(table);
            throw new IOException(
                $"only {replicas} of {_services.Gossip.Membership.Nodes.Length} replicas of "
                    + $"{table.Name} respond and are complete, so the backup might lack "
                    + $"acknowledged writes: see 'raftctl table copies {table.Name}', or request a local backup"
            );
        }
    }
}
