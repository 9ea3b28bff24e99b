using System.Text;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Reads and slices one item of a Yjs update (encoding 1), which Yjs calls a struct. An item is inserted content. Each
/// of its elements, such as a character, takes one clock: one value of its client's counter.
/// </summary>
/// <remarks>
/// An item has an info byte (three flags, and the kind of content), its position in the document, and its content. The
/// position names its origin and right origin, which are its left and right neighbours when it was inserted, or else
/// its parent. <c>Collected</c> and <c>Gap</c> have only a number of clocks after the info byte. <c>Deleted</c> has
/// lost its content too, but keeps its position.
/// </remarks>
internal static class UpdateItem
{
    /// <summary>The first byte of an item that represents clocks which the update does not contain.</summary>
    public const byte Gap = (byte)Content.Gap;

    private const int HasOrigin = 0x80;
    private const int HasRightOrigin = 0x40;
    private const int HasMapKey = 0x20;

    private const int ContentMask = 0x1f;

    /// <summary>The number that announces a parent which is a root type of the document, and has a name.</summary>
    private const int NamedParent = 1;

    // The values of both enums are those of Yjs's encoding.
    private enum Content
    {
        Collected,
        Deleted,
        Json,
        Binary,
        Text,
        Embed,
        Format,
        Type,
        Values,
        Subdocument,
        Gap,
    }

    private enum SharedType
    {
        XmlElement = 3,
        XmlHook = 5,
        XmlText = 6,
    }

    /// <summary>Whether an item only skips clocks that the update does not contain.</summary>
    public static bool IsGap(byte info) => ContentOf(info) == Content.Gap;

    /// <summary>Whether an item's content was deleted and then dropped, so that only its clocks remain.</summary>
    public static bool IsCollected(byte info) => ContentOf(info) is Content.Collected or Content.Deleted;

    /// <summary>Reads the rest of an item whose first byte was <paramref name="info"/>.</summary>
    /// <remarks>The item's id is <paramref name="client"/> with its first <paramref name="clock"/>.</remarks>
    /// <returns>How many clocks the item takes. The caller must reject 0.</returns>
    public static long Read(ref WireReader reader, byte info, long client, long clock)
    {
        if (ContentOf(info) is Content.Collected or Content.Gap)
        {
            return reader.Number();
        }

        _ = ReadPosition(ref reader, info, client, clock);
        return ReadContent(ref reader, ContentOf(info));
    }

    /// <summary>Cuts some clocks out of a valid item, as Yjs splits one.</summary>
    /// <param name="part">The clocks to keep: some of the item's, but not all of them.</param>
    public static byte[] Slice(ReadOnlySpan<byte> item, long clock, ClockRange part)
    {
        var reader = new WireReader(item);
        var info = reader.Byte();
        var slice = new WireWriter();
        if (ContentOf(info) == Content.Collected)
        {
            return slice.Byte(info).Number(part.End - part.Start).Written.ToArray();
        }

        var rightOrigin = ReadPosition(ref reader, info, part.Client, clock);
        if (part.Start == clock)
        {
            // The first part keeps the item's info byte and position, which is all that was read so far.
            _ = slice.Raw(item[..^reader.Rest.Length]);
        }
        else
        {
            // A later part has the preceding clock as its origin, and inherits its parent from there.
            _ = slice.Byte((byte)(info | HasOrigin)).Number(part.Client).Number(part.Start - 1).Raw(rightOrigin);
        }

        SliceContent(ref reader, ContentOf(info), part.Start - clock, part.End - part.Start, slice);
        return slice.Written.ToArray();
    }

    /// <summary>A clock near an item's middle where a cut damages no character; its first if it can't be cut.</summary>
    public static long Middle(ReadOnlySpan<byte> item, ClockRange clocks)
    {
        var half = (clocks.End - clocks.Start) / 2;
        var reader = new WireReader(item);
        var info = reader.Byte();
        if (ContentOf(info) != Content.Text)
        {
            return clocks.Start + half;
        }

        _ = ReadPosition(ref reader, info, clocks.Client, clocks.Start);
        // A clock is one UTF-16 unit. Step back if the cut would split a surrogate pair.
        var isInPair = char.IsLowSurrogate(Encoding.UTF8.GetString(reader.Bytes())[(int)half]);
        return clocks.Start + half - (isInPair ? 1 : 0);
    }

    private static Content ContentOf(byte info) => (Content)(info & ContentMask);

    /// <summary>Reads an item's neighbours, or else its parent.</summary>
    /// <returns>The bytes of its right neighbour; empty without one.</returns>
    private static ReadOnlySpan<byte> ReadPosition(scoped ref WireReader reader, byte info, long client, long clock)
    {
        if ((info & HasOrigin) != 0)
        {
            ReadReference(ref reader, client, clock);
        }

        if ((info & HasRightOrigin) != 0)
        {
            var rest = reader.Rest;
            ReadReference(ref reader, client, clock);
            return rest[..^reader.Rest.Length];
        }

        // An item without neighbours names its parent: a root type by its name, or another item. A key in a map may
        // follow.
        if ((info & HasOrigin) == 0)
        {
            if (reader.Number() == NamedParent)
            {
                _ = reader.Text();
            }
            else
            {
                ReadReference(ref reader, client, clock);
            }

            if ((info & HasMapKey) != 0)
            {
                _ = reader.Text();
            }
        }

        return default;
    }

    private static void SliceContent(ref WireReader reader, Content content, long offset, long length, WireWriter slice)
    {
        if (content == Content.Text)
        {
            // Half of a surrogate pair becomes U+FFFD, as in Yjs.
            var text = Encoding.UTF8.GetString(reader.Bytes());
            _ = slice.Bytes(Encoding.UTF8.GetBytes(text, (int)offset, (int)length));
            return;
        }

        // All other content that can be cut starts with its number of elements. Deleted content has nothing else.
        _ = reader.Number();
        _ = slice.Number(length);
        if (content != Content.Deleted)
        {
            SkipValues(ref reader, content, offset);
            var rest = reader.Rest;
            SkipValues(ref reader, content, length);
            _ = slice.Raw(rest[..^reader.Rest.Length]);
        }
    }

    /// <summary>
    /// Reads the id of another item. It must not be this item or a later one of the same client, because Yjs would
    /// throw when it applies the update.
    /// </summary>
    private static void ReadReference(ref WireReader reader, long client, long clock)
    {
        var otherClient = reader.Number();
        var otherClock = reader.Number();
        reader.Require(otherClient != client || otherClock < clock);
    }

    /// <returns>How many clocks the content takes; 0 for an unknown kind, which makes the update invalid.</returns>
    private static long ReadContent(ref WireReader reader, Content content)
    {
        switch (content)
        {
            case Content.Deleted:
                return reader.Number();
            case Content.Text:
                // Clocks count UTF-16 units.
                return Encoding.UTF8.GetCharCount(reader.Text());
            case Content.Json or Content.Values:
                var count = reader.Number();
                SkipValues(ref reader, content, count);
                return count;
            case Content.Binary:
                _ = reader.Bytes();
                return 1;
            case Content.Embed or Content.Format:
                // Both have a JSON value. A format has the name of its attribute before it.
                if (content == Content.Format)
                {
                    _ = reader.Text();
                }

                _ = reader.Json();
                return 1;
            case Content.Type:
                // A nested shared type. XmlText is the last one that Yjs knows, and two of them have a name.
                var type = reader.Number();
                reader.Require(type <= (long)SharedType.XmlText);
                if ((SharedType)type is SharedType.XmlElement or SharedType.XmlHook)
                {
                    _ = reader.Text();
                }

                return 1;
            case Content.Subdocument:
                // The subdocument's id, and then its options.
                _ = reader.Text();
                var hasOptions = reader.SkipValue();
                reader.Require(hasOptions);
                return 1;
            default:
                return 0;
        }
    }

    private static void SkipValues(ref WireReader reader, Content content, long count)
    {
        for (var left = count; left > 0 && !reader.IsDamaged; left--)
        {
            if (content == Content.Json)
            {
                _ = reader.Json(orUndefined: true);
            }
            else
            {
                _ = reader.SkipValue();
            }
        }
    }
}
