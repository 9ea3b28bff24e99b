using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

// Each record named *Line is one line of a command's --json output. Scripts depend on the property names.

/// <summary>A command that failed. <c>Outcome</c> says whether its write was applied.</summary>
internal sealed record FailureLine(
    string Error,
    string Message,
    string? Hint,
    string? Outcome,
    int ExitCode,
    string? IdempotencyKey = null
);

/// <summary>A row of <c>kv</c>. Bytes that are no text are in <c>Key64</c> and <c>Value64</c>, as base64.</summary>
internal sealed record RowLine(
    string? Key,
    bool Found,
    string? Value,
    string? Value64,
    string? ContentType,
    long? Revision,
    long? Created,
    long? Version,
    SourceLine? Source = null,
    long? Lease = null,
    byte[]? Key64 = null,
    long? TtlMs = null,
    bool? Folder = null
);

/// <summary>One change of a row. <c>Value</c> is text in <c>kv</c>, and otherwise the row.</summary>
internal sealed record HistoryLine(
    long Revision,
    string? At,
    string Op,
    bool? Expired,
    long? Version,
    JsonElement? Value,
    byte[]? Value64,
    string? ContentType,
    long? Lease
);

/// <summary>The node that served a read, and how fresh its replica was.</summary>
internal sealed record SourceLine(string? Node, string? Leader, long? Revision, double? StalenessMs);

/// <summary>A row of a table, whose value is JSON.</summary>
internal sealed record JsonRowLine(
    string Key,
    bool Found,
    JsonElement? Value = null,
    long? Revision = null,
    long? Created = null,
    long? Version = null,
    long? Lease = null,
    SourceLine? Source = null,
    string? Context = null,
    int? Conflicts = null,
    long? TtlMs = null,
    bool? Folder = null
);

/// <summary>
/// The result of a write. <c>CurrentRevision</c> is set if its precondition failed, and <c>Replayed</c> if the outcome
/// was stored under its idempotency key. <c>Copies</c> is for tables without a leader.
/// </summary>
internal sealed record PutLine(
    string Key,
    string Result,
    long? Revision = null,
    long? Version = null,
    long? CurrentRevision = null,
    bool? Replayed = null,
    string? Copies = null,
    string? Context = null
);

internal sealed record DeleteLine(
    string? Key,
    string? Prefix,
    string Result,
    long? Revision = null,
    long? Deleted = null,
    long? CurrentRevision = null,
    bool? Replayed = null,
    string? Copies = null
);

internal sealed record AddLine(string Key, JsonElement Value, long Revision, long Version, bool? Replayed = null);

internal sealed record TableLine(
    string Table,
    string Result,
    long? Revision = null,
    long? CurrentRevision = null,
    bool? Replayed = null
);

internal sealed record IndexLine(string Name, string Result);

internal sealed record LeaseLine(
    long Id,
    bool Found,
    double? TtlMs = null,
    double? RemainingMs = null,
    string? Owner = null,
    IReadOnlyList<LeaseRowLine>? Rows = null,
    bool? Replayed = null
);

internal sealed record LeaseRowLine(string Table, string? Key, byte[]? Key64)
{
    internal static LeaseRowLine Of(LeaseRow row) =>
        new(row.Table, RowText.ForDisplay(row.Key), KeyText.HasBytes(row.Key) ? KeyText.ToBytes(row.Key) : null);
}

internal sealed record LockLine(string Name, bool Held, LockStatus? Status = null);

internal sealed record ReleaseLine(string Name, bool Released);

/// <summary>An event of a program that runs under a lock: <c>running</c> or <c>lost</c>.</summary>
internal sealed record HoldLine(
    string Event,
    string Lock,
    string Fence,
    string? Owner = null,
    long? Lease = null,
    int? Pid = null
);

/// <summary>A row whose conflict was resolved.</summary>
internal sealed record ResolvedLine(string Table, string Key, string Result);

internal sealed record ElectedLine(string Election, string? Value, long? Revision = null);

internal sealed record CountLine(long Count);

/// <summary>
/// The row counts of an import. <c>Kept</c> rows already existed, and <c>Leased</c> ones were skipped because they were
/// on a lease.
/// </summary>
internal sealed record ImportLine(
    long Written,
    long Kept,
    long Leased,
    long? Refused = null,
    IReadOnlyList<string>? Formats = null,
    bool? More = null,
    long? Expiring = null,
    long? Expired = null,
    long? Repeated = null
);

/// <summary>The progress of an import from a running etcd. Its state is <c>copying</c> or <c>equal</c>.</summary>
internal sealed record EtcdLine(
    string State,
    long? Revision,
    long? Rows,
    long Leases,
    long? Total = null,
    long? Refused = null,
    bool? Ended = null
);

internal sealed record TokenLine(string Name, string Token);

internal sealed record StatusLine(
    string? Leader,
    bool ReplicasDiffer,
    IReadOnlyList<NodeLine> Nodes,
    RedundancyInfo? Redundancy = null
);

internal sealed record NodeLine(
    string? Id,
    string Url,
    bool Reachable,
    string? Failure,
    string? Role,
    long? Term,
    long? CommitIndex,
    long? AppliedIndex,
    long? Revision,
    string? StateHash,
    long? Lag,
    string? Rebuilding,
    int? SnapshotPercent,
    bool? Drained = null,
    DiskInfo? Disk = null,
    string? Version = null,
    int? StateVersion = null,
    int? OwnStateVersion = null,
    int? IncompleteCopies = null,
    BackupStatus? Backup = null,
    string? DiskHealth = null,
    string? DiskProblem = null,
    bool? Replica = null
);

/// <summary>An event of <c>raftctl up</c>.</summary>
internal sealed record UpLine(
    string Event,
    string? Node = null,
    int? Pid = null,
    int? ExitCode = null,
    string? Reason = null,
    long? Term = null,
    int? Restarts = null,
    string? Leader = null,
    IReadOnlyList<UpNodeLine>? Nodes = null
);

internal sealed record UpNodeLine(string Id, string Http, string Peer, int Pid, string Data);

/// <summary>The file in which <c>raftctl up</c> stores the nodes of its cluster.</summary>
internal sealed record LayoutFile(int Format, string Cluster, IReadOnlyList<LayoutNode> Nodes);

internal sealed record LayoutNode(string Id, string Http, string Peer);

/// <summary>The generated JSON serializers for the output and the files of <c>raftctl</c>.</summary>
[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(FailureLine))]
[JsonSerializable(typeof(RowLine))]
[JsonSerializable(typeof(HistoryLine))]
[JsonSerializable(typeof(PutLine))]
[JsonSerializable(typeof(DeleteLine))]
[JsonSerializable(typeof(JsonRowLine))]
[JsonSerializable(typeof(AddLine))]
[JsonSerializable(typeof(TableLine))]
[JsonSerializable(typeof(TableDefinition))]
[JsonSerializable(typeof(IndexInfo))]
[JsonSerializable(typeof(IndexVerification))]
[JsonSerializable(typeof(EnsureResult))]
[JsonSerializable(typeof(IndexLine))]
[JsonSerializable(typeof(TableCopy))]
[JsonSerializable(typeof(TablePlacement))]
[JsonSerializable(typeof(RowHolders))]
[JsonSerializable(typeof(ComparedCopy))]
[JsonSerializable(typeof(LeaseLine))]
[JsonSerializable(typeof(LockLine))]
[JsonSerializable(typeof(ListedLock))]
[JsonSerializable(typeof(ReleaseLine))]
[JsonSerializable(typeof(HoldLine))]
[JsonSerializable(typeof(ElectedLine))]
[JsonSerializable(typeof(ResolvedLine))]
[JsonSerializable(typeof(RowConflict))]
[JsonSerializable(typeof(string))]
[JsonSerializable(typeof(CountLine))]
[JsonSerializable(typeof(ImportLine))]
[JsonSerializable(typeof(UndoLine))]
[JsonSerializable(typeof(EtcdLine))]
[JsonSerializable(typeof(ExportLine))]
[JsonSerializable(typeof(JsonElement))]
[JsonSerializable(typeof(TokenLine))]
[JsonSerializable(typeof(IssuerInfo))]
[JsonSerializable(typeof(CallerIdentity))]
[JsonSerializable(typeof(SiteList))]
[JsonSerializable(typeof(SiteGap))]
[JsonSerializable(typeof(FailoverLine))]
[JsonSerializable(typeof(TokenInfo))]
[JsonSerializable(typeof(UsageLine))]
[JsonSerializable(typeof(TopReport))]
[JsonSerializable(typeof(StatusLine))]
[JsonSerializable(typeof(UpgradeLine))]
[JsonSerializable(typeof(UpLine))]
[JsonSerializable(typeof(LeaderLine))]
[JsonSerializable(typeof(RestartLine))]
[JsonSerializable(typeof(LayoutFile))]
[JsonSerializable(typeof(ContextLine))]
[JsonSerializable(typeof(BackupLine))]
[JsonSerializable(typeof(ClusterStatus))]
[JsonSerializable(typeof(CompactResult))]
[JsonSerializable(typeof(DoctorLine))]
[JsonSerializable(typeof(BundleLine))]
[JsonSerializable(typeof(NodeReport))]
[JsonSerializable(typeof(MembersLine))]
[JsonSerializable(typeof(StoppableMember))]
[JsonSerializable(typeof(ExitCodeLine[]))]
internal sealed partial class CliJson : JsonSerializerContext
{
    /// <summary>As <see cref="Default"/>, but with text left readable: output is not put into web pages.</summary>
    internal static CliJson Readable { get; } =
        new(
            new JsonSerializerOptions
            {
                PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
                DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
                Encoder = System.Text.Encodings.Web.JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
            }
        );
}
