using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>
/// How a table works without a leader: any node reads and writes its rows through their copies, also while nobody
/// leads. A request may ask for other numbers of copies.
/// </summary>
public sealed record LeaderlessOptions
{
    /// <summary>As <see cref="W"/> or <see cref="R"/>: every copy, also when they become more.</summary>
    public const int All = -1;

    /// <summary>
    /// How many members have each row. A number places a new table; with null every voter has all rows, and a placed
    /// table keeps its number.
    /// </summary>
    [JsonConverter(typeof(CopyCountConverter))]
    public int? N { get; init; }

    /// <summary>
    /// How many partitions a placed table has: a power of two up to 1,024; null for 256. It never changes.
    /// </summary>
    public int? Partitions { get; init; }

    /// <summary>
    /// How many disks must have a write before it is answered, or <see cref="All"/>; null for a majority.
    /// </summary>
    [JsonConverter(typeof(CopyCountConverter))]
    public int? W { get; init; }

    /// <summary>How many copies must answer a read, or <see cref="All"/>; null for a majority.</summary>
    [JsonConverter(typeof(CopyCountConverter))]
    public int? R { get; init; }

    /// <summary>Whether fewer are enough when the others are out of reach; null for no.</summary>
    public bool? Sloppy { get; init; }

    /// <summary>How long a row lives whose writer states no time; null for ever.</summary>
    [JsonPropertyName("ttl")]
    [JsonConverter(typeof(WireTime))]
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// The members that this client does not know; null for none. They go back to the node as they came.
    /// </summary>
    [JsonExtensionData]
    public IDictionary<string, JsonElement>? OtherMembers { get; set; }
}

/// <summary>What becomes of writes that did not know of each other, in a shared table or one without a leader.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<ConflictRule>))]
public enum ConflictRule
{
    /// <summary>The latest wins, and the others are gone.</summary>
    [JsonStringEnumMemberName("newest")]
    Newest,

    /// <summary>All stay until a write says that it replaces them. The newest is shown.</summary>
    [JsonStringEnumMemberName("record")]
    Record,

    /// <summary>As <see cref="Record"/>, but while several are open a write must say what it replaces.</summary>
    [JsonStringEnumMemberName("prompt")]
    Prompt,

    /// <summary>Each row of a shared table is written by one cluster, its home, to which the others send their writes.</summary>
    [JsonStringEnumMemberName("home")]
    Home,

    /// <summary>Each column is merged by itself, as <see cref="Column.Merge"/> says. An update beats a delete.</summary>
    [JsonStringEnumMemberName("merge")]
    Merge,
}

/// <summary>What each node has of a table without a leader.</summary>
/// <param name="Table">The table's name.</param>
/// <param name="Copies">A copy for each node that holds one.</param>
public sealed record TableCopies(string Table, IReadOnlyList<TableCopy> Copies);

/// <summary>A node's copy of a table without a leader.</summary>
/// <param name="Node">The node.</param>
/// <param name="Answers">Whether it answered; nothing else is known of it otherwise.</param>
/// <param name="Rows">How many rows it has.</param>
/// <param name="Deleted">How many it remembers as deleted or expired.</param>
/// <param name="Complete">Whether it has all that it ever acknowledged: otherwise the other copies are filling it, and it answers no reads.</param>
/// <param name="Waiting">How many rows the node that was asked keeps for it.</param>
/// <param name="Hash">A hash over all its records: equal copies have the same.</param>
public sealed record TableCopy(string Node, bool Answers, long? Rows = null, long? Deleted = null,
    bool? Complete = null, long Waiting = 0, string? Hash = null)
{
    /// <summary>
    /// In a placed table: its records of partitions that it does not hold, which it brings to their holders.
    /// </summary>
    public long? Strays { get; init; }
}

/// <summary>What came of comparing one node's copy of a table with the others.</summary>
/// <param name="Table">The table's name.</param>
/// <param name="Node">The node whose copy was compared.</param>
/// <param name="Compared">What came of it, by the other node.</param>
public sealed record ComparedCopies(string Table, string Node, IReadOnlyList<ComparedCopy> Compared);

/// <summary>What came of comparing two copies.</summary>
/// <param name="Node">The other node.</param>
/// <param name="Whole">Whether the comparison came to its end: the other may be down.</param>
/// <param name="Rows">How many rows were compared.</param>
/// <param name="Fetched">How many the first node lacked, or had older.</param>
/// <param name="Sent">How many the other lacked, or had older.</param>
public sealed record ComparedCopy(string Node, bool Whole, long Rows, long Fetched, long Sent);

/// <summary>What becomes of a column that several wrote who did not know of each other.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<ColumnMerge>))]
public enum ColumnMerge
{
    /// <summary>The latest value wins.</summary>
    [JsonStringEnumMemberName("newest")]
    Newest,

    /// <summary>It is a number, to which each adds its part.</summary>
    [JsonStringEnumMemberName("sum")]
    Sum,

    /// <summary>It is an array without order: an element stays unless somebody who had seen it removed it.</summary>
    [JsonStringEnumMemberName("set")]
    Set,

    /// <summary>It is an object: a member stays unless somebody who had seen it removed it, and its latest value wins.</summary>
    [JsonStringEnumMemberName("map")]
    Map,
}

/// <summary>A node's copy of all tables without a leader.</summary>
/// <param name="Incomplete">How many of the tables the others have yet to fill.</param>
/// <param name="CompareEveryMs">How often it compares them, in milliseconds.</param>
/// <param name="Peers">The other voters.</param>
public sealed record CopiesInfo(int Incomplete, double CompareEveryMs, IReadOnlyList<CopyPeerInfo> Peers)
{
    /// <summary>On the leader: how each placed table stands. It is null from older nodes.</summary>
    public IReadOnlyList<PlacedInfo>? Placed { get; init; }

    /// <summary>The files in its data folder with rows that it has set aside; null from older nodes.</summary>
    public IReadOnlyList<string>? LostFiles { get; init; }
}

/// <summary>How a placed table stands.</summary>
/// <param name="Table">Its name.</param>
/// <param name="Unsettled">The partitions that move, or wait to.</param>
/// <param name="Paused">Whether no moves begin.</param>
/// <param name="Warnings">What an operator should know, each with its cause.</param>
public sealed record PlacedInfo(string Table, int Unsettled, bool Paused, IReadOnlyList<string> Warnings)
{
    /// <summary>The partitions of which the leader hears no majority of the holders.</summary>
    public int Unavailable { get; init; }
}

/// <summary>Another voter's copy, as a node sees it.</summary>
/// <param name="Node">The voter.</param>
/// <param name="Hints">How many rows wait for it.</param>
/// <param name="ComparedAgoMs">The time since the last whole comparison with it, in milliseconds.</param>
public sealed record CopyPeerInfo(string Node, long Hints, double ComparedAgoMs);
