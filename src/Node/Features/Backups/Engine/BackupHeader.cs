using System.Collections.Immutable;
using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// The JSON header of a backup file: what kind of backup it is, which cluster and node made it, and which position in
/// the log it reaches. docs/internals/formats/backup.md specifies it.
/// </summary>
internal sealed record BackupHeader
{
    /// <summary>A backup that needs no other.</summary>
    public const string Full = "full";

    /// <summary>
    /// A backup of the changes since a revision. It is applied on top of a backup that reaches that revision.
    /// </summary>
    public const string Increment = "increment";

    /// <summary>A small, frequent increment that leaves out the rows of tables without a leader.</summary>
    public const string Segment = "segment";

    /// <summary>A restore compares files that are near each other, and every segment pays for a longer list.</summary>
    private const int MaxTimelines = 8;

    /// <summary><see cref="Full"/>, <see cref="Increment"/> or <see cref="Segment"/>.</summary>
    public required string Kind { get; init; }

    public required string Cluster { get; init; }

    /// <summary>The cluster's id: 16 hexadecimal digits.</summary>
    public required string ClusterId { get; init; }

    /// <summary>The cluster's epoch: 1 at first, and one more after each restore or recovery.</summary>
    public required int Epoch { get; init; }

    /// <summary>
    /// The random id that tells apart clusters with the same cluster id, such as one that has started again on empty
    /// disks: 16 hexadecimal digits; null if it was not known.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? HistoryId { get; init; }

    /// <summary>
    /// A name that keeps a restore from mixing this backup with those of another history in its folder, when the
    /// history id can't, as after the disks were replaced by old copies. Null if the folder has no such files.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? Branch { get; init; }

    /// <summary>
    /// The node's last timelines, oldest first; the default if it had none. They show whether two files are of one
    /// branch, even if no node has noticed a fork. They may continue beyond <see cref="Revision"/>.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ImmutableArray<Timeline> LastTimelines { get; init; }

    /// <summary>What <see cref="LastTimelines"/> says of this backup's revisions.</summary>
    [JsonIgnore]
    public Timelines Timelines => new(LastTimelines.IsDefault ? [] : LastTimelines, Revision);

    /// <summary>
    /// The time of the cluster's first write, in microseconds since 1970; 0 if it is unknown. It identifies the history
    /// before that has an id.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long FirstWriteTime { get; init; }

    /// <summary>
    /// The dates of backups that were complete before this one began, although a wrong clock has dated them later, in
    /// milliseconds since 1970.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ImmutableArray<long> Supersedes { get; init; }

    public required string Node { get; init; }

    public required string Product { get; init; }

    /// <summary>When it was made, by the node's clock.</summary>
    public required DateTimeOffset CreatedAt { get; init; }

    /// <summary>For an increment, the base revision. The increment has all later revisions.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public long? Since { get; init; }

    /// <summary>The revision that the backup reaches.</summary>
    public required long Revision { get; init; }

    /// <summary>The oldest readable revision at that point.</summary>
    public required long OldestRevision { get; init; }

    /// <summary>The index of the last applied log entry.</summary>
    public required long Index { get; init; }

    /// <summary>That entry's term.</summary>
    public required long Term { get; init; }

    /// <summary>The node's term, at least <see cref="Term"/>.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long CurrentTerm { get; init; }

    /// <summary>The state version that a reader needs; 0 if the header has none.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int StateVersion { get; init; }

    /// <summary>The name under which some stored headers have <see cref="CurrentTerm"/>. It is only read.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long NodeTerm { get; init; }

    /// <summary>The history's time at that entry, in microseconds since 1970 (UTC).</summary>
    public required long Time { get; init; }

    /// <summary>The state hash at that entry: 32 hexadecimal digits.</summary>
    public required string StateHash { get; init; }

    /// <summary>The members at the time of the backup.</summary>
    public required ImmutableArray<BackupMember> Members { get; init; }

    /// <summary>
    /// For a full backup, the store's files, in the order in which they follow. In format 2 the last file has the rows
    /// of tables without a leader.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ImmutableArray<BackupFile> Files { get; init; }

    /// <summary>
    /// The tables without a leader whose rows follow in pieces, each identified by the revision that created it.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ImmutableArray<long> Leaderless { get; init; }

    /// <summary>The leaderless tables whose rows a partial backup lacks; the default for a complete backup.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ImmutableArray<MissingTable> Missing { get; init; }

    /// <summary>
    /// In a local backup, the leaderless tables that had too few replicas at its start; otherwise the default. Even an
    /// empty list proves nothing, because a local backup continues when a replica fails.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public ImmutableArray<string> IncompleteTables { get; init; }

    /// <summary>Whether the node required tokens, as a restored one then does too.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool RequiresTokens { get; init; }

    /// <summary>Whether the node required clients' certificates, as a restored one then does too.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool RequiresClientCertificates { get; init; }

    /// <summary>Whether the node had the production profile; null if the header does not say.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public bool? Production { get; init; }

    /// <summary>Whether the node served HTTPS, as a restored one then does too.</summary>
    [JsonIgnore]
    public bool HasTls =>
        RequiresClientCertificates
        || Members.Any(member => member.Id == Node && member.Url.StartsWith("https:", StringComparison.Ordinal));

    /// <summary>Whether it has the rows of tables without a leader.</summary>
    [JsonIgnore]
    public bool HasLeaderlessRows =>
        Format is BackupFormat.WithLeaderlessFile or BackupFormat.WithLeaderlessPieces or BackupFormat.Partial;

    [JsonIgnore]
    public int Format =>
        this switch
        {
            { IsSegment: true } => BackupFormat.OfSegments,
            { Missing.IsDefault: false } => BackupFormat.Partial,
            { Leaderless.IsDefault: false } => BackupFormat.WithLeaderlessPieces,
            _ when !Files.IsDefaultOrEmpty && Files[^1].Name == ReplicasFile.Name => BackupFormat.WithLeaderlessFile,
            _ => BackupFormat.Plain,
        };

    /// <summary>Whether it is an increment, which includes a segment.</summary>
    [JsonIgnore]
    public bool IsIncrement => Kind is Increment or Segment;

    [JsonIgnore]
    public bool IsSegment => Kind == Segment;

    /// <summary>The applied position that the backup reaches.</summary>
    [JsonIgnore]
    public AppliedPosition Position =>
        new(
            Index,
            Term,
            Revision,
            UInt128.Parse(StateHash, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture),
            Time
        );

    /// <summary>Whether it is certainly newer than another backup of its history, whatever their dates.</summary>
    public bool IsProvenNewerThan(BackupHeader other) =>
        Index == other.Index
            ? !Supersedes.IsDefault && Supersedes.Contains(other.CreatedAt.ToUnixTimeMilliseconds())
            : Index > other.Index;

    /// <summary>The value of <see cref="LastTimelines"/> for some rows.</summary>
    public static ImmutableArray<Timeline> LastTimelinesOf(IRowReader rows) =>
        rows.Timelines.Listed is [_, ..] listed ? listed[Math.Max(0, listed.Length - MaxTimelines)..] : default;

    /// <summary>Returns the header with a position filled in.</summary>
    public BackupHeader At(in AppliedPosition position, long oldestRevision) =>
        this with
        {
            Revision = position.Revision,
            OldestRevision = oldestRevision,
            Index = position.Index,
            Term = position.Term,
            CurrentTerm = Math.Max(CurrentTerm, position.Term),
            Time = position.Time,
            StateHash = position.StateHash.ToString(),
        };

    public byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes(this, BackupJson.Default.BackupHeader);

    /// <summary>Reads what <see cref="ToJson"/> wrote.</summary>
    /// <exception cref="JsonException">The header is invalid.</exception>
    public static BackupHeader Read(ReadOnlySpan<byte> json)
    {
        var header =
            JsonSerializer.Deserialize(json, BackupJson.Default.BackupHeader)
            ?? throw new JsonException("the header is null");
        header = header with { CurrentTerm = Math.Max(header.CurrentTerm, header.NodeTerm), NodeTerm = 0 };
        return header.FindError() is { } error ? throw new JsonException(error) : header;
    }

    /// <summary>Why this release can't use a header that it has read; null if it can.</summary>
    private string? FindError()
    {
        if (StateVersion > EntryCodec.Format)
        {
            return $"rows of state version {StateVersion}; this version supports up to {EntryCodec.Format}";
        }

        if (Kind is not (Full or Increment or Segment))
        {
            return $"a backup of the unknown kind '{Kind}'";
        }

        if (IsIncrement && Since is null)
        {
            return "an incremental backup without 'since'";
        }

        if (!IsIncrement && Files.IsDefaultOrEmpty)
        {
            return "a full backup without files";
        }

        if (Revision < 0 || Index < 0 || Term < 0 || Epoch < 1 || Members.IsDefaultOrEmpty)
        {
            return "an invalid log position, epoch or member list";
        }

        if (!UInt128.TryParse(StateHash, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out _))
        {
            return "an invalid state hash";
        }

        // A restore creates these files, so a name must not lead out of its folder.
        var invalid = Files.IsDefault
            ? null
            : Files.FirstOrDefault(file => file.Length < 0 || !SnapshotManifest.IsSafeFileName(file.Name));
        return invalid is null ? null : $"an invalid file entry '{invalid.Name}' of {invalid.Length} bytes";
    }
}

/// <summary>A member of the cluster that was backed up.</summary>
/// <param name="Role"><c>voter</c> or <c>learner</c>.</param>
/// <param name="Url">The base URL of its HTTP API.</param>
/// <param name="Peer">Where it listened for the other nodes.</param>
internal sealed record BackupMember(string Id, string Role, string Url, string Peer);

/// <summary>A file of the store.</summary>
/// <param name="Length">Its length in bytes.</param>
internal sealed record BackupFile(string Name, long Length);

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, RespectNullableAnnotations = true)]
[JsonSerializable(typeof(BackupHeader))]
[JsonSerializable(typeof(AccessSummary))]
internal sealed partial class BackupJson : JsonSerializerContext;
