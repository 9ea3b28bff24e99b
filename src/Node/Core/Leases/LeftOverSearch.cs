using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// Finds the <see cref="LeftOverLeases"/> for one leader, and keeps them until they have ended. A drop costs a read of
/// the dropped rows, or of all leases if that is less. Not thread-safe.
/// </summary>
internal sealed class LeftOverSearch(IStateMachine store, CancellationToken cancellation)
{
    /// <summary>Checking one lease takes about as long as reading this many bytes of a dropped table.</summary>
    private const int BytesPerLease = 128;

    private readonly HashSet<DueLease> _leases = [];

    /// <summary>The revision of the newest drop that was searched; 0 for none.</summary>
    public long Drop { get; private set; }

    /// <summary>What that drop and all earlier ones have left over.</summary>
    public IReadOnlyCollection<DueLease> Leases => _leases;

    /// <summary>Reads all leases if an earlier leader has left work, because only its last drop is known.</summary>
    public void AddEarlierDrops()
    {
        using var view = store.Read();
        if (LeftOverLeases.DropOf(view) > 0)
        {
            AddAll(view);
        }
    }

    /// <summary>Adds the leases of an applied drop. The caller reports every drop, in order.</summary>
    public void AddDrop(long revision)
    {
        if (revision <= Drop)
        {
            return;
        }

        using var view = store.Read();
        if (revision <= view.OldestRevision || !TryAddFromRows(view, revision))
        {
            AddAll(view);
        }

        Drop = Math.Max(Drop, revision);
    }

    public void RemoveEnded()
    {
        using var view = store.Read();
        var isLeftOver = LeftOverLeases.In(view);
        _ = _leases.RemoveWhere(lease =>
            Find(view, lease.Id) is not { } row || row.Created != lease.Created || !isLeftOver(row)
        );
    }

    private static Row? Find(IRowReader view, long id) =>
        view.Get(SystemTables.Leases, LeaseRecord.KeyOf(id), view.Position.Revision);

    /// <returns>False if the drop has removed so much that reading all leases is cheaper.</returns>
    private bool TryAddFromRows(IRowReader view, long revision)
    {
        using var changes = view.Changes(new ChangePosition(revision));
        if (!changes.NextTransaction() || changes.Length / BytesPerLease > view.SizeOf(SystemTables.Leases).Rows)
        {
            return false;
        }

        var ids = new HashSet<long>();
        while (changes.NextChange())
        {
            cancellation.ThrowIfCancellationRequested();
            if (changes.ReadBefore() is { Lease: > 0 } row)
            {
                _ = ids.Add(row.Lease);
            }
        }

        Add(view, ids.Select(id => Find(view, id)).OfType<Row>());
        return true;
    }

    /// <summary>This covers every drop that the view has, also those that are yet to be reported.</summary>
    private void AddAll(IRowReader view)
    {
        Add(view, view.Range(SystemTables.Leases, KeyRange.All, view.Position.Revision));
        Drop = Math.Max(Drop, LeftOverLeases.DropOf(view));
    }

    private void Add(IRowReader view, IEnumerable<Row> candidates)
    {
        var isLeftOver = LeftOverLeases.In(view);
        foreach (var row in candidates)
        {
            cancellation.ThrowIfCancellationRequested();
            if (isLeftOver(row))
            {
                _ = _leases.Add(new DueLease(LeaseRecord.IdOf(row.Key.Span), row.Created));
            }
        }
    }
}
