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
/// part = kind:u8, by kind: 1 timeline:u64; 2 first id:u64, site id:u64, revision:i64, time:i64
/// </code>
/// all big-endian. The check is the upper part of XxHash3 over all earlier bytes. It detects damage, not forgery.
/// The parts are optional, so a token has one of three lengths: without parts, with the timeline, or with both parts.
/// A client detects a restored cluster by comparing the first 12 or 17 characters of two tokens. So the leading fields
/// must not move, and a new field must be a new part. A site is one of several clusters that share tables.
/// </summary>
/// <param name="Epoch">
/// Which history of that cluster: a restored backup starts another. See <see cref="SessionHistory"/>.
/// </param>
/// <param name="Revision">The last revision that was seen; 0 for none.</param>
/// <param name="Timeline">
/// The random id of the leader's term in which that revision was made; 0 if the token names none. It shows whether the
/// cluster has since lost the revision, by starting on an old copy of its disks.
/// </param>
public readonly record struct SessionToken(ulong ClusterId, int Epoch, long Revision, ulong Timeline = 0)
{
    // Both formats have the same layout. ToRestartString explains the second.
    private const byte Format = 1;
    private const byte FormatOfRestarts = 2;

    private const byte TimelinePart = 1;
    private const byte SitePart = 2;

    // Offsets and lengths in the decoded bytes.
    private const int ClusterIdOffset = 1;
    private const int EpochOffset = ClusterIdOffset + sizeof(ulong);
    private const int RevisionOffset = EpochOffset + sizeof(int);
    private const int PartsOffset = RevisionOffset + sizeof(long);
    private const int TimelinePartLength = sizeof(byte) + sizeof(ulong);
    private const int SitePartOffset = PartsOffset + TimelinePartLength;
    private const int SitePartLength = sizeof(byte) + SiteTimeOffset + sizeof(long);
    private const int ChecksumLength = 6;
    private const int MaxLength = SitePartOffset + SitePartLength + ChecksumLength;

    // Offsets among the fields of the site's part, which start with the first id.
    private const int SiteIdOffset = sizeof(ulong);
    private const int SiteRevisionOffset = SiteIdOffset + sizeof(ulong);
    private const int SiteTimeOffset = SiteRevisionOffset + sizeof(long);

    // Base64 has 4 characters for 3 bytes. All three lengths are multiples of 3, so there is no padding.
    private const int TextLengthWithTimeline = (SitePartOffset + ChecksumLength) / 3 * 4;

    /// <summary>The length of a token without parts, in characters.</summary>
    public const int TextLength = (PartsOffset + ChecksumLength) / 3 * 4;

    /// <summary>
    /// The length of a site's token, in characters. A session that has been at several sites has their tokens in a row.
    /// </summary>
    public const int SiteTextLength = MaxLength / 3 * 4;

    /// <summary>
    /// The session's position at this site. When the session moves to another site, that one waits until it has
    /// replicated up to here. Its <c>FirstId</c> identifies the site, and is 0 if the cluster shares no tables.
    /// </summary>
    public SitePosition Site { get; init; }

    public History History => new(ClusterId, Epoch);

    public TimelinePosition Position => new(Timeline, Revision);

    // A site's token has both parts even without a timeline, so that all have one length.
    private int Length =>
        Site.FirstId != 0 ? MaxLength : (Timeline != 0 ? SitePartOffset : PartsOffset) + ChecksumLength;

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
        Span<byte> check = stackalloc byte[sizeof(ulong)];
        XxHash3.Hash(content, check);
        var epoch = BinaryPrimitives.ReadInt32BigEndian(bytes[EpochOffset..]);
        var revision = BinaryPrimitives.ReadInt64BigEndian(bytes[RevisionOffset..]);
        var parts = content[PartsOffset..];
        var timeline = parts is [TimelinePart, .. var id] ? BinaryPrimitives.ReadUInt64BigEndian(id) : 0;

        // The site's part follows the timeline's kind and its 8 bytes.
        var site = parts is [TimelinePart, _, _, _, _, _, _, _, _, SitePart, .. var fields]
            ? ReadSite(fields)
            : default;
        var isChecksumValid = check[..ChecksumLength].SequenceEqual(bytes[content.Length..length]);
        var read = new SessionToken(
            BinaryPrimitives.ReadUInt64BigEndian(bytes[ClusterIdOffset..]),
            epoch,
            revision,
            timeline
        )
        {
            Site = site,
        };

        // The lengths differ if the text has a part that was not recognised above.
        if (!isChecksumValid || epoch < 1 || revision < 0 || read.Length != length)
        {
            return false;
        }

        token = read;
        return true;
    }

    public override string ToString() => ToText(Format);

    /// <summary>
    /// The token for a client whose own was rejected, in a form that makes the client adopt it. A client keeps the
    /// token with the higher revision, unless their first characters differ. But a cluster that restarts on old copies
    /// of its disks keeps its id and epoch. So this form has another format byte, which changes those characters.
    /// </summary>
    public string ToRestartString() => ToText(FormatOfRestarts);

    private static SitePosition ReadSite(ReadOnlySpan<byte> fields) =>
        new(
            BinaryPrimitives.ReadUInt64BigEndian(fields),
            BinaryPrimitives.ReadUInt64BigEndian(fields[SiteIdOffset..]),
            BinaryPrimitives.ReadInt64BigEndian(fields[SiteRevisionOffset..]),
            BinaryPrimitives.ReadInt64BigEndian(fields[SiteTimeOffset..])
        );

    private string ToText(byte format)
    {
        Span<byte> bytes = stackalloc byte[Length];
        bytes[0] = format;
        BinaryPrimitives.WriteUInt64BigEndian(bytes[ClusterIdOffset..], ClusterId);
        BinaryPrimitives.WriteInt32BigEndian(bytes[EpochOffset..], Epoch);
        BinaryPrimitives.WriteInt64BigEndian(bytes[RevisionOffset..], Revision);
        if (Timeline != 0 || Site.FirstId != 0)
        {
            bytes[PartsOffset] = TimelinePart;
            BinaryPrimitives.WriteUInt64BigEndian(bytes[(PartsOffset + 1)..], Timeline);
        }

        if (Site.FirstId != 0)
        {
            bytes[SitePartOffset] = SitePart;
            var fields = bytes[(SitePartOffset + 1)..];
            BinaryPrimitives.WriteUInt64BigEndian(fields, Site.FirstId);
            BinaryPrimitives.WriteUInt64BigEndian(fields[SiteIdOffset..], Site.Id);
            BinaryPrimitives.WriteInt64BigEndian(fields[SiteRevisionOffset..], Site.Revision);
            BinaryPrimitives.WriteInt64BigEndian(fields[SiteTimeOffset..], Site.Time);
        }

        Span<byte> check = stackalloc byte[sizeof(ulong)];
        XxHash3.Hash(bytes[..^ChecksumLength], check);
        check[..ChecksumLength].CopyTo(bytes[^ChecksumLength..]);
        return Base64Url.EncodeToString(bytes);
    }
}
