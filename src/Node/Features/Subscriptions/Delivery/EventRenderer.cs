using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// Renders the JSON of one batch of events, from the history or from dead letters. It returns null for an event that is
/// no longer stored, and for one that gets no memory. <c>DeniedBytes</c> tells the two apart. Not thread-safe.
/// </summary>
/// <remarks>
/// An event is a head, <c>{"id":…,"revision":…,"at":…,"attempt":1,</c>, followed by the members of its change,
/// <c>"op":…,"table":…,"key":…,"before":…,"after":…}</c>. A dead letter stores only the change.
/// </remarks>
/// <param name="memory">The reservation, which grows with all that is rendered.</param>
internal sealed class EventRenderer(string name, EventIds ids, IRowReader rows, Definitions tables, Reservation memory)
    : IDisposable
{
    /// <summary>
    /// Events up to this total length need no reservation, because their request takes about as much.
    /// </summary>
    private const int UnreservedBytes = 8 << 10;

    /// <summary>An event is in memory by itself, and again in the body of a push or in an entry.</summary>
    private const int CopiesInMemory = 2;

    /// <summary>The factor by which JSON can lengthen a text: an escaped control character takes six bytes.</summary>
    private const int MaximumGrowth = 6;

    /// <summary>A longer change is measured first: a buffer that grows would take several times its length.</summary>
    private const int MaxBufferedBytes = 64 << 10;

    private readonly ChangeJson _json = new();
    private readonly ArrayBufferWriter<byte> _buffer = new();
    private readonly RowShaper _shaper = new(tables);

    /// <summary>The total length of all that it has rendered.</summary>
    public long Bytes { get; private set; }

    /// <summary>The reservation that the last event needed and did not get; 0 when it got it.</summary>
    public long DeniedBytes { get; private set; }

    /// <summary>
    /// Whether a view has a revision, and the rows as they were before it. No rows precede revision 1, so that one
    /// needs only itself.
    /// </summary>
    public static bool HasRevision(IRowReader rows, long revision) =>
        revision > 0 && Math.Max(1, revision - 1) >= rows.OldestRevision;

    /// <summary>
    /// Renders only an event's change, in the format of the change feed, to store it in a dead letter. So the head is
    /// just the opening brace.
    /// </summary>
    public byte[]? ChangeOf(PendingEvent pending) => ComposeEvent(head: "{", pending);

    /// <summary>Renders an event for its next attempt.</summary>
    public DeliveredEvent? Render(PendingEvent pending)
    {
        var position = pending.Position;
        var attempt = pending.Attempts + 1;
        var metadata = pending.Metadata!;
        if (ComposeEvent(HeadOf(position, metadata.Time, attempt), pending) is not { } json)
        {
            return null;
        }

        metadata = pending.IsLetter ? WithRowOf(metadata, EventFields.Read(json)) : metadata;
        var at = UnixTime.FromMicroseconds(metadata.Time);
        return new DeliveredEvent(
            ids.Of(position),
            position.Revision,
            at,
            metadata.Op,
            metadata.Table,
            metadata.Key,
            attempt,
            json
        );
    }

    /// <summary>Renders a dead letter's event, with the number of its last attempt.</summary>
    public byte[]? Render(DeadLetter letter) =>
        ComposeLetter(HeadOf(letter.ToPosition(), letter.Time, letter.Attempts), letter);

    public void Dispose() => _json.Dispose();

    /// <summary>
    /// Fills in the row's table and key, which a dead letter has only in its change, because a key may be long.
    /// </summary>
    private static EventMetadata WithRowOf(EventMetadata metadata, EventFields fields) =>
        metadata with
        {
            Op = Encoding.UTF8.GetString(fields.Operation),
            Table = EventFields.TextOf(fields.Table),
            Key = fields.Key64.IsEmpty
                ? Encoding.UTF8.GetBytes(EventFields.TextOf(fields.Key))
                : JsonElement.Parse(fields.Key64).GetBytesFromBase64(),
        };

    /// <summary>The event's own fields, which come before those of its change.</summary>
    private string HeadOf(EventPosition position, long time, int attempt)
    {
        var at = UnixTime.FromMicroseconds(time).ToString("yyyy-MM-ddTHH:mm:ss.fffZ", CultureInfo.InvariantCulture);
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{{\"id\":\"{ids.Of(position)}\",\"revision\":{position.Revision},\"at\":\"{at}\",\"attempt\":{attempt},"
        );
    }

    private byte[]? ComposeEvent(string head, PendingEvent pending)
    {
        var metadata = pending.Metadata!;
        var revision = pending.Position.Revision;
        // A dead letter that is replayed has its own copy of the change, so it needs no history.
        if (pending.IsLetter)
        {
            return DeadLetters.Find(rows, name, pending.Position) is { } letter ? ComposeLetter(head, letter) : null;
        }

        if (!HasRevision(rows, revision))
        {
            return null;
        }

        var before = metadata.Op is "update" or "delete" ? rows.Get(metadata.Table, metadata.Key, revision - 1) : null;
        var after = metadata.Op is "delete" ? null : rows.Get(metadata.Table, metadata.Key, revision);
        var op = Encoding.UTF8.GetBytes(metadata.Op);
        var table = Encoding.UTF8.GetBytes(metadata.Table);

        // Give both rows the columns that their table had at that revision.
        before = _shaper.Shape(rows, table, revision, before);
        after = _shaper.Shape(rows, table, revision, after);
        return Compose(
            head,
            metadata.Key.Length + (before?.Value.Length ?? 0) + (after?.Value.Length ?? 0),
            output =>
                _json.WriteChange(output, op, table, metadata.Key, (before, after), metadata.Site, metadata.HasExpired)
        );
    }

    private byte[]? ComposeLetter(string head, DeadLetter letter) =>
        Compose(head, letter.Bytes, output => DeadLetters.ReadChange(rows, name, letter.ToPosition(), output));

    /// <summary>Builds an event's JSON: the head, followed by the members of its change.</summary>
    /// <param name="stored">The stored length of the change's key and rows.</param>
    private byte[]? Compose(string head, int stored, Action<IBufferWriter<byte>> write)
    {
        if (!TryReserve(stored))
        {
            return null;
        }

        // The change is written so that its opening brace lies on the head's last byte. The head then overwrites it.
        var start = head.Length - 1;
        var json = stored <= MaxBufferedBytes ? WriteThroughBuffer(start, write) : MeasureAndWrite(start, write);
        Bytes += json.Length;

        // The reservation was for the worst case. Adjust it to the real length.
        memory.Resize(CostOf(Bytes));

        // Nothing was written: the dead letter's change is no longer stored.
        if (json.Length == start)
        {
            return null;
        }

        _ = Encoding.ASCII.GetBytes(head, json);
        return json;
    }

    /// <summary>Returns an array with a short change from the offset <paramref name="start"/> on.</summary>
    private byte[] WriteThroughBuffer(int start, Action<IBufferWriter<byte>> write)
    {
        _buffer.ResetWrittenCount();
        write(_buffer);
        var json = new byte[start + _buffer.WrittenCount];
        _buffer.WrittenSpan.CopyTo(json.AsSpan(start));
        return json;
    }

    /// <summary>Does the same for a long change. It writes it twice: to learn its length, and into the array.</summary>
    private static byte[] MeasureAndWrite(int start, Action<IBufferWriter<byte>> write)
    {
        var measured = new PieceWriter(target: null, start);
        write(measured);
        var json = new byte[measured.End];
        write(new PieceWriter(json, start));
        return json;
    }

    /// <summary>Reserves memory for the longest event that rows of this length can become.</summary>
    private bool TryReserve(long stored)
    {
        // The first event must get through on any node, so it may exceed the budget if no other large reservation is in
        // it (OrAlone). Further events only make the batch longer, and must fit.
        var cost = CostOf(Bytes + (MaximumGrowth * stored));
        var admission = Bytes == 0 ? Admission.OrAlone : Admission.Strict;
        var hasMemory = Bytes + stored <= UnreservedBytes || memory.TryResize(cost, admission);
        DeniedBytes = hasMemory ? 0 : cost;
        return DeniedBytes == 0;
    }

    /// <summary>
    /// The memory to reserve for events of this total length. It is capped at the pool's size, so that a very long
    /// event does not overdraw other pools.
    /// </summary>
    private long CostOf(long bytes) =>
        bytes <= UnreservedBytes ? 0 : Math.Min(CopiesInMemory * bytes, memory.Pool.Maximum);

    /// <summary>Copies each piece to its offset in an array. Without an array it only counts.</summary>
    private sealed class PieceWriter(byte[]? target, int start) : IBufferWriter<byte>
    {
        private byte[] _piece = new byte[MaxBufferedBytes];

        public int End { get; private set; } = start;

        public void Advance(int count)
        {
            if (target is not null)
            {
                _piece.AsSpan(0, count).CopyTo(target.AsSpan(End));
            }

            End += count;
        }

        public Memory<byte> GetMemory(int sizeHint = 0) =>
            _piece = sizeHint > _piece.Length ? new byte[sizeHint] : _piece;

        public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;
    }
}
