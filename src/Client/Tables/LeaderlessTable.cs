using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>
/// The settings of a table without a leader. Any node reads and writes its rows through a quorum of replicas, even
/// while the cluster has no leader. A request may override the quorums.
/// </summary>
public sealed record LeaderlessOptions
{
    /// <summary>
    /// A value for <see cref="W"/> or <see cref="R"/> that means all replicas, including those added later.
    /// </summary>
    public const int All = -1;

    /// <summary>
    /// The replication factor. With a number, a new table is a placed table: it is split into partitions, and each
    /// partition is stored on that many members. With null, every voter stores all rows, and an existing placed table
    /// keeps its number.
    /// </summary>
    [JsonConverter(typeof(CopyCountConverter))]
    public int? N { get; init; }

    /// <summary>
    /// How many partitions a placed table has: a power of two up to 1,024; null for 256. It never changes.
    /// </summary>
    public int? Partitions { get; init; }

    /// <summary>
    /// The number of replicas that must have a write on disk before it is acknowledged, or <see cref="All"/>; null for
    /// a majority.
    /// </summary>
    [JsonConverter(typeof(CopyCountConverter))]
    public int? W { get; init; }

    /// <summary>
    /// The number of replicas that must respond to a read, or <see cref="All"/>; null for a majority.
    /// </summary>
    [JsonConverter(typeof(CopyCountConverter))]
    public int? R { get; init; }

    /// <summary>Whether fewer replicas suffice when the others are unreachable; null means no.</summary>
    public bool? Sloppy { get; init; }

    /// <summary>The default time to live of a row; null for no expiry.</summary>
    [JsonPropertyName("ttl")]
    [JsonConverter(typeof(WireTime))]
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// JSON properties that this client does not recognize; null for none. They are sent back to the node unchanged.
    /// </summary>
    [JsonExtensionData]
    public IDictionary<string, JsonElement>? OtherMembers { get; set; }
}

/// <summary>How concurrent writes to a row are resolved, in a shared table or a table without a leader.</summary>
[JsonConverter(typeof(WordConverter<ConflictRule>))]
public enum ConflictRule
{
    /// <summary>The latest write wins, and the others are discarded.</summary>
    [JsonStringEnumMemberName("newest")]
    Newest,

    /// <summary>All versions are kept until a write replaces them explicitly. Reads return the newest.</summary>
    [JsonStringEnumMemberName("record")]
    Record,

    /// <summary>
    /// As <see cref="Record"/>, but while a row has several versions, a write must say which it replaces.
    /// </summary>
    [JsonStringEnumMemberName("prompt")]
    Prompt,

    /// <summary>
    /// Each row of a shared table is written by one cluster, its home, to which the others send their writes.
    /// </summary>
    [JsonStringEnumMemberName("home")]
    Home,

    /// <summary>
    /// Each column is merged by itself, as <see cref="Column.Merge"/> says. An update beats a delete.
    /// </summary>
    [JsonStringEnumMemberName("merge")]
    Merge,
}

/// <summary>The state of each replica of a table without a leader.</summary>
/// <param name="Table">The table's name.</param>
/// <param name="Copies">One entry for each node that has a replica.</param>
public sealed record TableCopies(string Table, IReadOnlyList<TableCopy> Copies);

/// <summary>One node's replica of a table without a leader.</summary>
/// <param name="Node">The node.</param>
/// <param name="Answers">Whether the node responded. If not, nothing else is known about its replica.</param>
/// <param name="Rows">How many rows it has.</param>
/// <param name="Deleted">The number of tombstones of deleted or expired rows.</param>
/// <param name="Complete">
/// Whether the replica has everything it ever acknowledged. If not, the other replicas are filling it, and it serves no
/// reads.
/// </param>
/// <param name="Waiting">The number of rows that the responding node has yet to deliver to this replica.</param>
/// <param name="Hash">A hash of all records. Equal replicas have equal hashes.</param>
public sealed record TableCopy(
    string Node,
    bool Answers,
    long? Rows = null,
    long? Deleted = null,
    bool? Complete = null,
    long Waiting = 0,
    string? Hash = null
)
{
    /// <summary>
    /// For a placed table: the number of hinted rows, which belong to other members' partitions and are being handed
    /// off to them.
    /// </summary>
    public long? Strays { get; init; }
}

/// <summary>The result of comparing one node's replica of a table with the others.</summary>
/// <param name="Table">The table's name.</param>
/// <param name="Node">The node whose replica was compared.</param>
/// <param name="Compared">The result for each other node.</param>
public sealed record ComparedCopies(string Table, string Node, IReadOnlyList<ComparedCopy> Compared);

/// <summary>The result of comparing two replicas.</summary>
/// <param name="Node">The other node.</param>
/// <param name="Whole">Whether the comparison finished. It may not have if the other node is down.</param>
/// <param name="Rows">How many rows were compared.</param>
/// <param name="Fetched">How many the first node lacked, or had older.</param>
/// <param name="Sent">How many the other lacked, or had older.</param>
public sealed record ComparedCopy(string Node, bool Whole, long Rows, long Fetched, long Sent);

/// <summary>How concurrent writes to a column are merged.</summary>
[JsonConverter(typeof(WordConverter<ColumnMerge>))]
public enum ColumnMerge
{
    /// <summary>The latest value wins.</summary>
    [JsonStringEnumMemberName("newest")]
    Newest,

    /// <summary>A counter: the increments of all writers are added.</summary>
    [JsonStringEnumMemberName("sum")]
    Sum,

    /// <summary>An unordered array. An element remains unless a writer that had seen it removed it.</summary>
    [JsonStringEnumMemberName("set")]
    Set,

    /// <summary>
    /// An object. A property remains unless a writer that had seen it removed it, and its latest value wins.
    /// </summary>
    [JsonStringEnumMemberName("map")]
    Map,
}

/// <summary>The state of a node's replicas of all tables without a leader.</summary>
/// <param name="Incomplete">How many of the tables the others have yet to fill.</param>
/// <param name="CompareEveryMs">How often it compares them, in milliseconds.</param>
/// <param name="Peers">The other voters.</param>
public sealed record CopiesInfo(int Incomplete, double CompareEveryMs, IReadOnlyList<CopyPeerInfo> Peers)
{
    /// <summary>On the leader: the status of each placed table.</summary>
    public IReadOnlyList<PlacedInfo>? Placed { get; init; }

    /// <summary>The files in its data folder with rows that it has set aside.</summary>
    public IReadOnlyList<string>? LostFiles { get; init; }
}

/// <summary>The status of a placed table.</summary>
/// <param name="Table">Its name.</param>
/// <param name="Unsettled">The partitions that move, or wait to.</param>
/// <param name="Paused">Whether new partition moves are paused.</param>
/// <param name="Warnings">Warnings for operators, each with its cause.</param>
public sealed record PlacedInfo(string Table, int Unsettled, bool Paused, IReadOnlyList<string> Warnings)
{
    /// <summary>The number of partitions for which the leader can't reach a majority of the replicas.</summary>
    public int Unavailable { get; init; }
}

/// <summary>Another voter's replica, as a node sees it.</summary>
/// <param name="Node">The voter.</param>
/// <param name="Hints">The number of rows whose writes that voter has missed, and that wait to be sent to it.</param>
/// <param name="ComparedAgoMs">The time since the last complete comparison with it, in milliseconds.</param>
public sealed record CopyPeerInfo(string Node, long Hints, double ComparedAgoMs);
