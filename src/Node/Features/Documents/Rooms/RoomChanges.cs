using System.Text;
using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Documents;

/// <summary>What a transaction did to a row of a document.</summary>
/// <param name="Id">What follows the prefix in its key.</param>
/// <param name="Value">Its new value; null when it was removed.</param>
internal readonly record struct RowChange(string Id, ReadOnlyMemory<byte>? Value);

/// <summary>Reads a document's current rows, and then each transaction that changes them.</summary>
/// <remarks>
/// <c>OpenRoom</c> first calls <c>LoadAsync</c>. Then its <c>ChangeCursor</c>, a reader of the change log, calls
/// <c>Receive</c> for each change and <c>EndTransaction</c> after each transaction. Both phases read in slices: about
/// 1 MiB at a time, after which other work gets a turn.
/// </remarks>
/// <param name="apply">
/// During the load, it receives single rows in key order, each with the revision that wrote it, so revisions may fall.
/// After the load, it receives complete transactions in revision order. It must not keep the list, which is reused.
/// </param>
internal sealed class RoomChanges(ChangeHub hub, DocumentName name, Action<long, IReadOnlyList<RowChange>> apply)
    : IChangeReceiver
{
    private const int SliceBytes = 1 << 20;

    private readonly byte[] _prefix = name.Prefix();
    private readonly List<RowChange> _changes = [];
    private long _revision;

    private long _bytesInSlice;

    public ChangeFilter Filter => new(name.Table, _prefix);

    /// <summary>Whether the slice has enough bytes. The cursor checks this between two transactions.</summary>
    public bool IsFull => _bytesInSlice >= SliceBytes;

    /// <summary>Begins a slice. <c>OpenRoom</c> calls it before each read of its cursor.</summary>
    public RoomChanges Begin()
    {
        _bytesInSlice = 0;
        return this;
    }

    /// <summary>Reads the rows as of a revision. Each slice waits for a permit: the hub limits such readers.</summary>
    /// <param name="owner">The caller who opened the room. Callers take turns at the permits.</param>
    /// <returns>False when that revision was compacted meanwhile.</returns>
    public async Task<bool> LoadAsync(long revision, string? owner, CancellationToken cancellation)
    {
        var rest = KeyRange.Prefix(_prefix);
        do
        {
            // Release the thread before each slice, so that a large document delays no other work.
            await Task.Yield();
            using var permit = await hub.AcquirePermitAsync(owner, cancellation);
            using var view = hub.Store.Read();
            if (revision < view.OldestRevision)
            {
                return false;
            }

            _bytesInSlice = 0;
            foreach (var row in view.Range(name.Table, rest, revision).TakeWhile(_ => !IsFull))
            {
                apply(row.Revision, [Read(row.Key.Span, row)]);
                // The next slice starts at the smallest key after this row: its key with a zero byte appended.
                rest = rest with
                {
                    Start = (byte[])[.. row.Key.Span, 0],
                };
            }
        } while (IsFull);
        return true;
    }

    /// <summary>Collects a change of the current transaction.</summary>
    /// <returns>Always true, so that a slice never ends inside a transaction.</returns>
    public bool Receive(IChangeIterator change)
    {
        _revision = change.Revision;
        _changes.Add(Read(change.Key, change.ReadAfter()));
        return true;
    }

    /// <summary>Passes on the transaction's changes of this document, if it has any.</summary>
    public void EndTransaction()
    {
        if (_changes.Count > 0)
        {
            apply(_revision, _changes);
            _changes.Clear();
        }
    }

    private RowChange Read(ReadOnlySpan<byte> key, Row? row)
    {
        _bytesInSlice += key.Length + (row?.Value.Length ?? 0);
        return new RowChange(Encoding.UTF8.GetString(key[_prefix.Length..]), row?.Value);
    }
}
