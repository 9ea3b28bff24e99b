namespace RaftCluster.Node.Features.Documents;

/// <summary>An item of an update, with its bytes.</summary>
internal readonly record struct EncodedItem(ClockRange Clocks, ArraySegment<byte> Bytes)
{
    public EncodedItem Slice(ClockRange part) =>
        part == Clocks ? this : new(part, UpdateItem.Slice(Bytes, Clocks.Start, part));
}

/// <summary>
/// Builds a Yjs update from items of other updates. It copies their bytes only once, at the end. An item is inserted
/// content, identified by its Yjs client and a range of that client's counter, the clock.
/// </summary>
/// <remarks>
/// An update has the number of clients; for each client a header (number of items, client id, first clock) and its
/// items; and then the removals.
/// </remarks>
internal sealed class UpdateBuilder
{
    private readonly List<ArraySegment<byte>> _parts = [];
    private int _clients;

    // The client whose items are being added: its clocks so far, its number of items, and the index of its header.
    private ClockRange _clocks;
    private int _items;
    private int _headerIndex;

    /// <summary>About how many bytes the items have.</summary>
    public int Length { get; private set; }

    /// <summary>Encodes removals, which Yjs calls a delete set.</summary>
    public static byte[] Encode(ClockSet removals)
    {
        // The format: the number of clients, and for each its id, its number of ranges, and the start and length of
        // each range. The ranges are sorted by client.
        var ranges = removals.Ranges;
        var body = new WireWriter();
        var clients = 0;
        for (; !ranges.IsEmpty; clients++)
        {
            var count = 1;
            while (count < ranges.Length && ranges[count].Client == ranges[0].Client)
            {
                count++;
            }

            _ = body.Number(ranges[0].Client).Number(count);
            foreach (var range in ranges[..count])
            {
                _ = body.Number(range.Start).Number(range.End - range.Start);
            }

            ranges = ranges[count..];
        }

        return [.. new WireWriter().Number(clients).Written, .. body.Written];
    }

    /// <summary>Adds an item. A client's items come together, in the order of their clocks.</summary>
    public void Add(EncodedItem item)
    {
        if (_items == 0 || item.Clocks.Client != _clocks.Client)
        {
            EndClient();
            _clocks = item.Clocks with { End = item.Clocks.Start };
            _headerIndex = _parts.Count;
            // A placeholder: EndClient writes the header, once the number of items is known.
            _parts.Add(ArraySegment<byte>.Empty);
        }

        // Items do not store their clocks, which follow from their lengths. So missing clocks need a gap item.
        if (item.Clocks.Start > _clocks.End)
        {
            Append(new WireWriter().Byte(UpdateItem.Gap).Number(item.Clocks.Start - _clocks.End).Written.ToArray());
        }

        Append(item.Bytes);
        _clocks = _clocks with { End = item.Clocks.End };
    }

    /// <summary>Ends the update.</summary>
    /// <param name="step">
    /// Wraps the update in a sync message of Yjs's protocol with this type; null for the update alone.
    /// </param>
    public byte[] Build(byte[] removals, byte? step = null)
    {
        EndClient();
        _parts.Insert(0, new WireWriter().Number(_clients).Written.ToArray());
        _parts.Add(removals);
        var length = _parts.Sum(static part => part.Count);
        ReadOnlySpan<byte> header = step is { } kind
            ? new WireWriter().Number(Messages.Sync).Number(kind).Number(length).Written
            : [];
        var bytes = new byte[header.Length + length];
        header.CopyTo(bytes);
        var at = header.Length;
        foreach (var part in _parts)
        {
            part.CopyTo(bytes, at);
            at += part.Count;
        }

        return bytes;
    }

    private void Append(ArraySegment<byte> item)
    {
        _items++;
        Length += item.Count;
        var last = _parts[^1];
        // Items that are adjacent in their source stay one part.
        if (last.Array == item.Array && last.Offset + last.Count == item.Offset)
        {
            _parts[^1] = new ArraySegment<byte>(last.Array!, last.Offset, last.Count + item.Count);
        }
        else
        {
            _parts.Add(item);
        }
    }

    private void EndClient()
    {
        if (_items > 0)
        {
            var header = new WireWriter().Number(_items).Number(_clocks.Client).Number(_clocks.Start);
            _parts[_headerIndex] = header.Written.ToArray();
            Length += header.Written.Length;
            _clients++;
            _items = 0;
        }
    }
}
