using System.Buffers.Binary;
using System.Buffers.Text;
using System.IO.Hashing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// The newest position that a client has seen, sent as <c>Raft-Session</c>. It is opaque to clients, so that it can
/// change. It is base64url over
/// <code>
/// format:u8 (1 or 2), cluster id:u64, epoch:u32, revision:i64, parts, check:48 bits
/// part = kind:u8, by kind: 1 timeline:u64; 2 lineage:u64, site id:u64, revision:i64, time:i64
/// </code>
/// all big-endian; the check is the upper part of XxHash3 over what stands before it. It notices damage, not malice.
/// Our clients tell two histories apart by the first 12 or 17 characters, so anything new must be a part.
/// </summary>
/// <param name="ClusterId">The cluster whose history is meant.</param>
/// <param name="Epoch">
/// Which history of that cluster: a restored backup starts another. See <see cref="SessionHistory"/>.
/// </param>
/// <param name="Revision">The last revision that was seen; 0 for none.</param>
/// <param name="Timeline">The timeline of that revision; 0 if the token names none.</param>
public readonly record struct SessionToken(ulong ClusterId, int Epoch, long Revision, ulong Timeline = 0)
{
    private const byte Format = 1;
    private const byte FormatOfRestarts = 2;
    private const byte TimelinePart = 1;
    private const byte SitePart = 2;
    private const int PartsOffset = 1 + 8 + 4 + 8;
    private const int TimelinePartLength = 1 + 8;
    private const int ChecksumLength = 6;
    private const int SitePartOffset = PartsOffset + TimelinePartLength;
    private const int MaxLength = SitePartOffset + 1 + (4 * 8) + ChecksumLength;
    private const int TextLengthWithTimeline = (SitePartOffset + ChecksumLength) / 3 * 4;

    /// <summary>The length of a token without parts, in characters.</summary>
    public const int TextLength = (PartsOffset + ChecksumLength) / 3 * 4;

    /// <summary>
    /// The length of a site's token, in characters. A session that has been at several sites has their tokens in a row.
    /// </summary>
    public const int SiteTextLength = MaxLength / 3 * 4;

    /// <summary>What other sites wait for; the default if the cluster is no site.</summary>
    public SitePosition Site { get; init; }

    /// <summary>The history that the token belongs to.</summary>
    public History History => new(ClusterId, Epoch);

    /// <summary>Its revision, with the timeline.</summary>
    public TimelinePosition Position => new(Timeline, Revision);

    // A site's token has both parts even without a timeline, so that all have one length.
    private int Length =>
        Site.Lineage != 0 ? MaxLength : (Timeline != 0 ? SitePartOffset : PartsOffset) + ChecksumLength;

    /// <summary>Parses a token. It accepts only the exact text that this type writes, with a valid checksum.</summary>
    public static bool TryParse(ReadOnlySpan<char> text, out SessionToken token)
    {
        token = default;
        Span<byte> bytes = stackalloc byte[MaxLength];

        // The decoder would skip white space and padding, so those are rejected first.
        if (
            text.Length is not (TextLength or TextLengthWithTimeline or SiteTextLength)
            || text.ContainsAny(" \t\r\n=")
            || !Base64Url.IsValid(text)
            || !Base64Url.TryDecodeFromChars(text, bytes, out var length)
            || bytes[0] is not (Format or FormatOfRestarts)
        )
        {
            return false;
        }

        var content = bytes[..(length - ChecksumLength)];
        Span<byte> check = stackalloc byte[8];
        XxHash3.Hash(content, check);
        var epoch = BinaryPrimitives.ReadInt32BigEndian(bytes[9..]);
        var revision = BinaryPrimitives.ReadInt64BigEndian(bytes[13..]);
        var parts = content[PartsOffset..];
        var timeline = parts is [TimelinePart, .. var id] ? BinaryPrimitives.ReadUInt64BigEndian(id) : 0;
        var site = parts is [TimelinePart, _, _, _, _, _, _, _, _, SitePart, .. var fields]
            ? ReadSite(fields)
            : default;
        var isWhole = check[..ChecksumLength].SequenceEqual(bytes[content.Length..length]);
        var read = new SessionToken(BinaryPrimitives.ReadUInt64BigEndian(bytes[1..]), epoch, revision, timeline)
        {
            Site = site,
        };
        if (!isWhole || epoch < 1 || revision < 0 || read.Length != length)
        {
            return false;
        }

        token = read;
        return true;
    }

    public override string ToString() => ToText(Format);

    /// <summary>
    /// The same token with other first characters. A client gives up its own token for one with a lower revision only
    /// if those differ, and a rollback changes neither the cluster id nor the epoch.
    /// </summary>
    public string ToRestartString() => ToText(FormatOfRestarts);

    private static SitePosition ReadSite(ReadOnlySpan<byte> fields) =>
        new(
            BinaryPrimitives.ReadUInt64BigEndian(fields),
            BinaryPrimitives.ReadUInt64BigEndian(fields[8..]),
            BinaryPrimitives.ReadInt64BigEndian(fields[16..]),
            BinaryPrimitives.ReadInt64BigEndian(fields[24..])
        );

    private string ToText(byte format)
    {
        Span<byte> bytes = stackalloc byte[Length];
        bytes[0] = format;
        BinaryPrimitives.WriteUInt64BigEndian(bytes[1..], ClusterId);
        BinaryPrimitives.WriteInt32BigEndian(bytes[9..], Epoch);
        BinaryPrimitives.WriteInt64BigEndian(bytes[13..], Revision);
        if (Timeline != 0 || Site.Lineage != 0)
        {
            bytes[PartsOffset] = TimelinePart;
            BinaryPrimitives.WriteUInt64BigEndian(bytes[(PartsOffset + 1)..], Timeline);
        }

        if (Site.Lineage != 0)
        {
            bytes[SitePartOffset] = SitePart;
            var fields = bytes[(SitePartOffset + 1)..];
            BinaryPrimitives.WriteUInt64BigEndian(fields, Site.Lineage);
            BinaryPrimitives.WriteUInt64BigEndian(fields[8..], Site.Id);
            BinaryPrimitives.WriteInt64BigEndian(fields[16..], Site.Revision);
            BinaryPrimitives.WriteInt64BigEndian(fields[24..], Site.Time);
        }

        Span<byte> check = stackalloc byte[8];
        XxHash3.Hash(bytes[..^ChecksumLength], check);
        check[..ChecksumLength].CopyTo(bytes[^ChecksumLength..]);
        return Base64Url.EncodeToString(bytes);
    }
}
