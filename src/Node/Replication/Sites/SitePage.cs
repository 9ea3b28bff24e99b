using System.Buffers.Binary;
using System.Collections.Immutable;
using System.IO.Hashing;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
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

    private const int PrefixLength = 1 + 4;

    /// <summary>
    /// One of <see cref="PageFormats"/>. A link stalls at a page that is newer than its site accepts.
    /// </summary>
    public byte Format { get; init; } = PageFormats.First;

    public byte[] ToArray()
    {
        var head = JsonSerializer.SerializeToUtf8Bytes(Head, SiteJson.Default.PageHead);
        byte[] page = [Format, 0, 0, 0, 0, .. head, .. Changes.Span];
        BinaryPrimitives.WriteInt32LittleEndian(page.AsSpan(1), head.Length);
        return page;
    }

    /// <summary>The offset of the changes in a page that starts with these bytes.</summary>
    public static long StartOfChanges(ReadOnlySpan<byte> page) =>
        page.Length < PrefixLength
            ? PrefixLength
            : PrefixLength + (long)BinaryPrimitives.ReadInt32LittleEndian(page[1..]);

    /// <summary>The same page with a hash in place of its changes.</summary>
    public SitePage ToDigest() =>
        this with
        {
            Head = Head with { Digest = XxHash3.HashToUInt64(Changes.Span) },
            Changes = default,
        };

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

/// <summary>
/// The head of a <c>SitePage</c>: the state of the responding site, all as of one revision. Below, "it" is the
/// responding site. If eu requests a page from us, then <c>Revision</c> and <c>Next</c> are revisions of us, and
/// <c>Confirmed</c> is the revision of eu up to which us has applied the changes.
/// </summary>
/// <param name="Site">Its name and ids.</param>
/// <param name="Version">The version of its program.</param>
/// <param name="Clock">Its clock, in microseconds since 1970.</param>
/// <param name="Time">The time of its log: none of its later writes has an earlier stamp.</param>
/// <param name="Revision">Its newest revision.</param>
/// <param name="Confirmed">The revision of the requesting site up to which it has the changes.</param>
/// <param name="Tables">The tables that it shares with the requesting site.</param>
/// <param name="Next">The revision to request next; 0 if its history does not reach back to the requested one.</param>
/// <param name="Moved">
/// Whether the page's revisions changed anything but <c>$sites</c>. If not, the requesting site need not store its new
/// position. Storing a position creates a revision, so two idle sites would otherwise keep storing each other's
/// positions forever.
/// </param>
/// <param name="After">The position after which a table copy continues; null at its end.</param>
internal sealed record PageHead(
    OwnSite Site,
    string Version,
    long Clock,
    long Time,
    long Revision,
    long Confirmed,
    ImmutableArray<ToldTable> Tables,
    long Next = 0,
    bool Moved = false,
    byte[]? After = null
)
{
    /// <summary>Its transaction before the first requested one; null if not reported.</summary>
    public HistoryMark? Before { get; init; }

    /// <summary>Its transaction before <see cref="Next"/>; null if not reported.</summary>
    public HistoryMark? Last { get; init; }

    /// <summary>
    /// The requesting site's transaction at the revision <see cref="Confirmed"/>; null if not reported.
    /// </summary>
    public HistoryMark? Mark { get; init; }

    /// <summary>
    /// Whether the request carried an id that the requesting site had already replaced, which shows that it was rolled
    /// back. Null from a site before 0.4.0, which neither reports this nor reacts to it.
    /// </summary>
    public bool? IsIdRetired { get; init; }

    /// <summary>
    /// The size of the largest transaction, with the rows that it replaces, that its disks have space for now; null if
    /// not reported.
    /// </summary>
    public long? MaxWeight { get; init; }

    /// <summary>
    /// In the first page of a table copy: a record with the version vector that replaces the tombstones which it has
    /// forgotten.
    /// </summary>
    public byte[]? Forgotten { get; init; }

    /// <summary>If the request was for a digest: a hash of the page's changes, which are then left out.</summary>
    public ulong? Digest { get; init; }

    /// <summary>The number of the last comparison that it has started.</summary>
    public long Round { get; init; }

    /// <summary>What its last comparison found; null for none.</summary>
    public ComparedRows? Compared { get; init; }

    /// <summary>
    /// All tables that it shares, but not with the requesting site. So a sharing that is neither here nor in
    /// <see cref="Tables"/> has ended there. Null from a site of version 0.2.0, which does not report them.
    /// </summary>
    public ImmutableArray<OtherSharing>? Without { get; init; }

    /// <summary>
    /// The requesting site's tables that it has copied and no longer shares; null for none. A site that had not yet
    /// copied such a table sees nothing missing in <see cref="Tables"/>, and can only learn of the departure from this.
    /// </summary>
    public ImmutableArray<LeftTable>? Left { get; init; }

    /// <summary>
    /// The id of its list of tables, for <see cref="TableLists"/>; null when the requesting site caches none.
    /// </summary>
    public ulong? List { get; init; }

    /// <summary>
    /// The names of the tables that were removed since the list that the requesting site has cached. If it is not null,
    /// <see cref="Tables"/> holds only those that have changed.
    /// </summary>
    public ImmutableArray<string>? Gone { get; init; }
}

/// <summary>
/// A sharing, identified without its table's name. A head uses it for the tables that are not shared with the
/// requesting site, which need not learn their names. A lineage uses it for the sharings that were left.
/// </summary>
/// <param name="Base">The id (base origin) of its sharing there.</param>
/// <param name="Edition">The edition of its definition.</param>
internal sealed record OtherSharing(ulong Base, long Edition);

/// <summary>A table that a site has left.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Base">The id (base origin) of its sharing at the requesting site.</param>
internal sealed record LeftTable(string Name, ulong Base);

/// <summary>A shared table, as a site advertises it in each page.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Definition">Its stored definition.</param>
/// <param name="Revision">The revision of that definition.</param>
/// <param name="Follows">
/// The base origin of the requesting site's sharing of the table, once the responding site has copied it; otherwise 0.
/// So in a page from us to eu, it tells eu which of its sharings us is following.
/// </param>
internal sealed record ToldTable(string Name, string Definition, long Revision, ulong Follows)
{
    private static readonly ConditionalWeakTable<TableDefinition, string> _texts = [];

    /// <summary>The text of its <see cref="TableLineage"/>; null when it has none.</summary>
    public string? Lineage { get; init; }

    /// <summary>
    /// Returns a definition in the form that is sent to other sites, without the local block on writes. Every page
    /// needs all definitions, so each text is cached.
    /// </summary>
    public static string TextOf(TableDefinition definition) =>
        _texts.GetValue(
            definition,
            static source =>
                Encoding.UTF8.GetString(
                    DefinitionWriter.Stored(source with { Sharing = source.Sharing with { IsHeld = false } })
                )
        );
}
