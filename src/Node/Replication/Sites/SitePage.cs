using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text.Json;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// One response of a site to another site that pulls its changes: a head with its state, and a list of changes.
/// <code>
/// page = format:u8, head length:u32 (little-endian), head as JSON, changes (to the end)
/// </code>
/// </summary>
/// <param name="Head">The state of the responding site.</param>
/// <param name="Changes">A list of <see cref="SiteChange"/>.</param>
internal sealed record SitePage(PageHead Head, ReadOnlyMemory<byte> Changes)
{
    public const string ContentType = "application/vnd.raftcluster.site-changes";

    /// <summary>The bytes before the head: the format, and the head's length.</summary>
    private const int PrefixLength = sizeof(byte) + sizeof(int);

    /// <summary>
    /// One of <see cref="PageFormats"/>. A link stalls at a page that is newer than its site accepts.
    /// </summary>
    public byte Format { get; init; } = PageFormats.First;

    /// <summary>Encodes the page.</summary>
    public byte[] ToArray()
    {
        var head = JsonSerializer.SerializeToUtf8Bytes(Head, SiteJson.Default.PageHead);
        // The four zeros make space for the head's length.
        byte[] page = [Format, 0, 0, 0, 0, .. head, .. Changes.Span];
        BinaryPrimitives.WriteInt32LittleEndian(page.AsSpan(1), head.Length);
        return page;
    }

    /// <summary>
    /// The offset of the changes in a page that starts with these bytes. If they are too few to tell, it is the number
    /// of bytes that are needed for that.
    /// </summary>
    public static long StartOfChanges(ReadOnlySpan<byte> page) =>
        page.Length < PrefixLength
            ? PrefixLength
            : PrefixLength + (long)BinaryPrimitives.ReadInt32LittleEndian(page[1..]);

    /// <summary>
    /// The same page with a hash in place of its changes, by which a comparison checks rows without sending them.
    /// </summary>
    public SitePage ToDigest() =>
        this with
        {
            Head = Head with { Digest = XxHash3.HashToUInt64(Changes.Span) },
            Changes = default,
        };

    /// <summary>Parses a page. Its changes are sliced off, and not parsed.</summary>
    /// <param name="page">The bytes.</param>
    /// <param name="accepted">The newest format that this site accepts.</param>
    /// <exception cref="LinkException">The page is malformed, or in a newer format.</exception>
    /// <exception cref="JsonException">Its head can't be read.</exception>
    public static SitePage Read(ReadOnlyMemory<byte> page, byte accepted = PageFormats.Third)
    {
        if (page.Span is [var format, ..] && format > accepted)
        {
            throw new LinkException(
                LinkReason.Version,
                $"it sends changes in format {format}, and this site reads format {accepted}: upgrade all nodes of "
                    + $"this site"
            );
        }

        var length = page.Length < PrefixLength ? -1 : BinaryPrimitives.ReadInt32LittleEndian(page.Span[1..]);
        return
            length >= 0
            && length <= page.Length - PrefixLength
            && JsonSerializer.Deserialize(page.Span.Slice(PrefixLength, length), SiteJson.Default.PageHead) is { } head
            ? new SitePage(head, page[(PrefixLength + length)..]) { Format = page.Span[0] }
            : throw new LinkException(LinkReason.Malformed, "its response is cut short");
    }
}
