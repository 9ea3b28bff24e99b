using System.Buffers;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// A recent transaction as an event of the change feed. It is rendered (serialized) once, and shared by all readers. It
/// has the JSON as a Server-Sent Event, and the position of each change in that, so that a reader with a filter can
/// copy only the changes that it wants. Immutable.
/// </summary>
internal sealed class RenderedEvent
{
    public static ReadOnlySpan<byte> Suffix => "\n\n"u8;

    private readonly byte[] _whole;

    // The table and the key of each change, one after the other, so that a filter needs no JSON parsing.
    private readonly byte[] _names;
    private readonly Piece[] _pieces;
    private readonly int _dataStart;

    // Set only in the placeholder of an event that is too large: the readers that want the event.
    private readonly HashSet<Subscriber>? _wantedBy;

    private RenderedEvent(byte[] whole, int dataStart, byte[] names, Piece[] pieces)
    {
        _whole = whole;
        _dataStart = dataStart;
        _names = names;
        _pieces = pieces;
    }

    private RenderedEvent(IEnumerable<Subscriber> wantedBy)
        : this(whole: [], dataStart: 0, names: [], pieces: []) => _wantedBy = [.. wantedBy];

    /// <summary>
    /// Whether it is too large to cache. A reader that wants it reads it from the store, piece by piece.
    /// </summary>
    public bool IsTooLarge => _wantedBy is not null;

    /// <summary>About how many bytes of memory it takes, with 24 for each piece and 128 for the objects.</summary>
    public long Length => _whole.Length + _names.Length + (_pieces.Length * 24) + 128;

    public static RenderedEvent TooLarge(IEnumerable<Subscriber> wantedBy) => new(wantedBy);

    /// <summary>Whether a reader wants an event that is too large.</summary>
    public bool IsFor(Subscriber reader) => _wantedBy!.Contains(reader);

    /// <summary>The prefix, the data and the suffix.</summary>
    public ReadOnlySpan<byte> Whole => _whole;

    /// <summary>The whole event's data.</summary>
    public ReadOnlySpan<byte> Data => _whole.AsSpan(_dataStart, _whole.Length - _dataStart - Suffix.Length);

    public ReadOnlySpan<byte> Prefix => _whole.AsSpan(0, _dataStart);

    public int CountWanted(ChangeFilter filter)
    {
        var wanted = 0;
        foreach (ref readonly var piece in _pieces.AsSpan())
        {
            wanted += Wants(filter, piece) ? 1 : 0;
        }

        return wanted;
    }

    /// <summary>Whether a count from <see cref="CountWanted"/> covers all changes.</summary>
    public bool IsAll(int wanted) => wanted == _pieces.Length;

    /// <summary>Writes the data with only the changes that pass a filter.</summary>
    public void WriteWanted(IBufferWriter<byte> output, ChangeFilter filter)
    {
        // The transaction's revision and time come before the first change, and go to every reader.
        output.Write(_whole.AsSpan(_dataStart, _pieces[0].Start - _dataStart));
        var isFirst = true;
        foreach (ref readonly var piece in _pieces.AsSpan())
        {
            if (Wants(filter, piece))
            {
                output.Write(isFirst ? default : ","u8);
                output.Write(_whole.AsSpan(piece.Start, piece.Length));
                isFirst = false;
            }
        }

        output.Write(ChangeJson.Tail);
    }

    private bool Wants(ChangeFilter filter, in Piece piece) =>
        filter.Wants(
            piece.Kind,
            _names.AsSpan(piece.NameStart, piece.TableLength),
            _names.AsSpan(piece.NameStart + piece.TableLength, piece.KeyLength)
        );

    /// <summary>The position of a change in the event, and of its table and key in the buffer of names.</summary>
    private readonly record struct Piece(
        ChangeOperation Kind,
        byte TableLength,
        int KeyLength,
        int NameStart,
        int Start,
        int Length
    );

    /// <summary>Renders events, one after the other. Not thread-safe.</summary>
    /// <param name="cursorSuffix">Follows the revision in an event's id, and identifies the cluster's history.</param>
    /// <param name="tables">The node's table definitions, by which rows are formatted.</param>
    internal sealed class Renderer(string cursorSuffix = "", Definitions? tables = null) : IDisposable
    {
        /// <summary>The largest event that is kept for all readers.</summary>
        private const int MaxEventBytes = 4 << 20;

        /// <summary>
        /// The maximum length of a transaction's record in the change log that is rendered. A longer one may list very
        /// many small changes, and counts as too large.
        /// </summary>
        private const int MaxRecordBytes = 256 << 10;

        /// <summary>
        /// A buffer that has grown beyond this many bytes is replaced, so that one large event does not pin its memory.
        /// </summary>
        private const int MaxRetainedCapacity = 1 << 20;

        private readonly ChangeJson _json = new();
        private readonly RowShaper _shaper = new(tables ?? new Definitions());
        private readonly List<Piece> _pieces = [];
        private ArrayBufferWriter<byte> _whole = new(4096);
        private ArrayBufferWriter<byte> _names = new(256);

        /// <summary>Renders the iterator's current transaction. The iterator must be before its first change.</summary>
        /// <returns>The event; null when it would be too large.</returns>
        public RenderedEvent? Render(IChangeIterator iterator)
        {
            if (iterator.Length > MaxRecordBytes)
            {
                return null;
            }

            Clear();
            EventPrefix.Write(_whole, iterator.Revision, cursorSuffix);
            var dataStart = _whole.WrittenCount;
            ChangeJson.WriteHead(_whole, iterator.Revision, iterator.Term, iterator.Index, iterator.Time);
            while (iterator.NextChange())
            {
                if (_pieces.Count > 0)
                {
                    _whole.Write(","u8);
                }

                Add(iterator);
                if (_whole.WrittenCount > MaxEventBytes)
                {
                    return null;
                }
            }

            _whole.Write(ChangeJson.Tail);
            _whole.Write(Suffix);
            return new RenderedEvent(
                _whole.WrittenSpan.ToArray(),
                dataStart,
                _names.WrittenSpan.ToArray(),
                [.. _pieces]
            );
        }

        public void Dispose() => _json.Dispose();

        private void Add(IChangeIterator iterator)
        {
            var start = _whole.WrittenCount;
            var name = _names.WrittenCount;
            _json.WriteChange(_whole, iterator, _shaper.Read(iterator));
            _names.Write(iterator.Table);
            _names.Write(iterator.Key);
            _pieces.Add(
                new Piece(
                    iterator.ExactKind,
                    (byte)iterator.Table.Length,
                    iterator.Key.Length,
                    name,
                    start,
                    _whole.WrittenCount - start
                )
            );
        }

        private void Clear()
        {
            _pieces.Clear();
            if (_whole.Capacity > MaxRetainedCapacity)
            {
                _whole = new ArrayBufferWriter<byte>(4096);
                _names = new ArrayBufferWriter<byte>(256);
            }

            _whole.ResetWrittenCount();
            _names.ResetWrittenCount();
        }
    }
}
