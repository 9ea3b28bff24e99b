using System.Buffers.Binary;
using System.IO.Hashing;
using System.Text.Json;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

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

    public byte[] ToArray()
    {
        var head = JsonSerializer.SerializeToUtf8Bytes(Head, SiteJson.Default.PageHead);
        // The four zeros make space for the head's length.
        byte[] page = [SiteFormat.Current, 0, 0, 0, 0, .. head, .. Changes.Span];
        BinaryPrimitives.WriteInt32LittleEndian(page.AsSpan(1), head.Length);
        return page;
    }

    /// <summary>
    /// How many bytes a reader of a streamed page needs before it can parse the head, given the bytes that it has so
    /// far. With a head of 200 bytes that is 205. While even the head's length is missing, it is 5.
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
    /// <remarks>A page of a lower format has the same frame. <see cref="HeadCheck"/> refuses it by its head.</remarks>
    /// <exception cref="LinkException">The page is malformed, or in a newer format.</exception>
    /// <exception cref="JsonException">Its head can't be read.</exception>
    public static SitePage Read(ReadOnlyMemory<byte> page)
    {
        if (page.Span is [var format, ..] && format > SiteFormat.Current)
        {
            throw new LinkException(
                LinkReason.Version,
                $"the remote site sends changes in format {format}, and this site reads format {SiteFormat.Current}: "
                    + "upgrade all nodes of this site"
            );
        }

        if (page.Length < PrefixLength)
        {
            throw CutShortError();
        }

        var headLength = BinaryPrimitives.ReadInt32LittleEndian(page.Span[1..]);
        if (headLength < 0 || headLength > page.Length - PrefixLength)
        {
            throw CutShortError();
        }

        var headJson = page.Span.Slice(PrefixLength, headLength);
        var head = JsonSerializer.Deserialize(headJson, SiteJson.Default.PageHead) ?? throw CutShortError();
        return new SitePage(head, Changes: page[(PrefixLength + headLength)..]);
    }

    private static LinkException CutShortError() =>
        new(LinkReason.Malformed, "the remote site's response is truncated");
}
