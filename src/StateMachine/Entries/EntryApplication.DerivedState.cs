using System.Text;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part keeps in memory what it derives from system tables, so
// that a write need not read them. LoadDerivedState builds that state at the start, and each commit calls
// UpdateDerivedState for every row that it writes. A row's Before is its metadata before the transaction, and its
// Metadata that after it. A removed row has an empty value, which makes a cache drop its entry. The counters and
// revisions only signal changes, so they start at 0 and are not loaded.
internal sealed partial class EntryApplication
{
    // The key prefixes that can be written only with the fence of a lock.
    private readonly Guards _guards = new();
    private readonly Quotas _quotas = new();
    private readonly IndexedTables _indexed = new();

    private readonly SharedTables _shared = new();
    private readonly List<LeaseEvent> _leaseEvents = [];
    private readonly List<Operation> _accessChanges = [];

    // Counts the changes to the layouts of placed tables.
    private long _placementChanges;

    // The last revision that changed a shared row's version record, a table's definition or this site's identity. A
    // client that has seen it, and moves to another site, must wait for it there. Other threads read it.
    private long _sharedRevision;

    // The last revision that changed a table's definition or a row of $sites. Other threads check their caches by it.
    private long _linksRevision;

    // The last revision that may have changed what this site offers for a failover.
    private long _offersRevision;
    private long _guardsRevision;

    /// <summary>
    /// Counts the changes to the definitions and layouts of tables without a leader. The store watches it to tell when
    /// cached definitions are outdated.
    /// </summary>
    public long LeaderlessChanges => _quotas.LeaderlessChanges + _placementChanges;

    /// <summary>The last entry's writes and deletes of tokens, roles and issuers, in order.</summary>
    public IReadOnlyList<Operation> AccessChanges => _accessChanges;

    /// <summary>Whether any shared table gives its rows a home: the one site that may write them.</summary>
    public bool HasHomes => _shared.HasHomes;

    public long MemoryOfGuards => _guards.Memory;

    public ConflictCounts Conflicts => _shared.Conflicts;

    /// <summary>The leases that the last entry created or ended, in order.</summary>
    public IReadOnlyList<LeaseEvent> LeaseEvents => _leaseEvents;

    public int IndexCountOf(string table) => _indexed.CountOf(table);

    public OutdatedEntries? OutdatedEntriesOf(long index) => _indexed.OutdatedEntriesOf(index);

    /// <summary>The last changes that concern other sites, in a store that was opened at a revision.</summary>
    public SiteRevisions SiteRevisionsSince(long opened) =>
        new(opened, Volatile.Read(ref _sharedRevision), Math.Max(opened, Volatile.Read(ref _linksRevision)))
        {
            Offers = Math.Max(opened, Volatile.Read(ref _offersRevision)),
            Guards = Math.Max(opened, Volatile.Read(ref _guardsRevision)),
        };

    private void LoadDerivedState(IRowChanges rows, long revision)
    {
        // Empty bounds scan a whole table.
        using var locks = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Locks), [], [], descending: false);
        while (locks.Next())
        {
            _guards.Update(Encoding.UTF8.GetString(locks.Key), locks.Value);
        }

        using var tables = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Tables), [], [], descending: false);
        while (tables.Next())
        {
            _quotas.Update(tables.Key, tables.Value);
            _shared.OnTableChanged(tables.Key, tables.Value);
        }

        using var indexes = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Indexes), [], [], descending: false);
        while (indexes.Next())
        {
            _indexed.OnChanged(indexes.Key, indexes.Value, revision);
        }

        using var sites = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Sites), [], [], descending: false);
        while (sites.Next())
        {
            _shared.OnSiteChanged(sites.Key, sites.Value);
        }

        using var conflicts = rows.Scan(Encoding.UTF8.GetBytes(SystemTables.Conflicts), [], [], descending: false);
        while (conflicts.Next())
        {
            _shared.Conflicts.OnConflictRowChanged(conflicts.Key, change: 1);
        }
    }

    private void UpdateDerivedState(OverlayRow row, long revision)
    {
        if (!SystemTables.IsSystem(row.Id.Table))
        {
            return;
        }

        if (SiteRevisions.IsShared(row.Id.Table, row.Id.Key))
        {
            Volatile.Write(ref _sharedRevision, revision);
        }

        var table = Names.Of(row.Id.Table);
        if (
            table is SystemTables.Tables or SystemTables.Subscriptions
            || (table == SystemTables.Sites && Handover.DependsOn(row.Id.Key))
        )
        {
            Volatile.Write(ref _offersRevision, revision);
        }

        switch (table)
        {
            case SystemTables.Locks:
                UpdateGuards(Encoding.UTF8.GetString(row.Id.Key), row.Value.Span, revision);
                break;
            case SystemTables.Tables:
                _quotas.Update(row.Id.Key, row.Metadata.Exists ? row.Value.Span : default);
                UpdateSharedTable(row, revision);
                Volatile.Write(ref _linksRevision, revision);
                break;
            case SystemTables.Tokens or SystemTables.Roles or SystemTables.Issuers:
                _accessChanges.Add(
                    row.Metadata.Exists
                        ? new Operation.Put(Names.Of(row.Id.Table), row.Id.Key, row.Value.ToArray(), row.ContentType)
                        : new Operation.Delete(Names.Of(row.Id.Table), row.Id.Key)
                );
                break;
            case SystemTables.Indexes:
                _indexed.OnChanged(row.Id.Key, row.Value.Span, revision);
                break;
            case SystemTables.Placement:
                _placementChanges++;
                break;
            case SystemTables.Sites:
                _shared.OnSiteChanged(row.Id.Key, row.Metadata.Exists ? row.Value.Span : default);
                Volatile.Write(ref _linksRevision, revision);
                break;
            case SystemTables.Conflicts:
                _shared.Conflicts.OnConflictRowChanged(
                    row.Id.Key,
                    change: (row.Metadata.Exists ? 1 : 0) - (row.Before.Exists ? 1 : 0)
                );
                break;
            case SystemTables.Leases when row.Before.Created != row.Metadata.Created:
                // The lease's row was created, removed, or both. A lease of shared rows is renewed by doing both.
                RecordLeaseEvents(row);
                if (row.Before.Exists)
                {
                    LeaseCheckpoint.Forget(_rows, row.Id.Key);
                }

                break;
        }
    }

    private void UpdateSharedTable(OverlayRow row, long revision)
    {
        var name = Encoding.UTF8.GetString(row.Id.Key);
        var wasShared = _shared.Find(name) is not null;
        _shared.OnTableChanged(row.Id.Key, row.Metadata.Exists ? row.Value.Span : default);
        if (wasShared || _shared.Find(name) is not null)
        {
            Volatile.Write(ref _guardsRevision, revision);
        }
    }

    private void UpdateGuards(string name, ReadOnlySpan<byte> value, long revision)
    {
        var before = _guards.ByLock.GetValueOrDefault(name, []);
        _guards.Update(name, value);
        var after = _guards.ByLock.GetValueOrDefault(name, []);
        if (!before.SequenceEqual(after) && before.Concat(after).Any(guard => _shared.Find(guard.Table) is not null))
        {
            Volatile.Write(ref _guardsRevision, revision);
            Volatile.Write(ref _offersRevision, revision);
        }
    }

    /// <summary>
    /// Reports a created or ended lease, for the leader's timers. An event names the lease by its id and the revision
    /// that created it, because an id can be used again.
    /// </summary>
    private void RecordLeaseEvents(OverlayRow row)
    {
        var id = LeaseRecord.IdOf(row.Id.Key);
        var lease = row.Metadata.Exists ? LeaseRecord.Read(row.Value.Span) : null;

        // A lease of shared rows (SharedId is not 0) has a deadline that all sites share, so the event has the time
        // that is left by the leader's clock. The timers take it as a renewal, so the replaced row needs no event for
        // its end.
        if (lease is { SharedId: not 0 })
        {
            var leftMs = ExpiryLeases.TimeLeft(id, lease, _leaderTime);
            _leaseEvents.Add(new LeaseEvent(id, row.Metadata.Created, lease.TtlMs, leftMs));
            return;
        }

        // A TTL of 0 reports the end of the lease that had this id before.
        if (row.Before.Exists)
        {
            _leaseEvents.Add(new LeaseEvent(id, row.Before.Created, TtlMs: 0));
        }

        if (lease is not null)
        {
            _leaseEvents.Add(new LeaseEvent(id, row.Metadata.Created, lease.TtlMs));
        }
    }
}
