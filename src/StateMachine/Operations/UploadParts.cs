using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine;

/// <summary>Why a write of an upload is rejected. The numbers are in entries and in rows, and never change.</summary>
public enum RejectionKind : byte
{
    /// <summary>It would overwrite a change that the device has not seen.</summary>
    Conflict = 1,

    /// <summary>It does not match its table's definition.</summary>
    Malformed = 2,

    /// <summary>The token does not cover a row.</summary>
    Forbidden = 3,

    TableAbsent = 4,

    /// <summary>A row would be too long, or all of them together.</summary>
    TooLarge = 5,

    /// <summary>A lock guards a row.</summary>
    Fenced = 6,

    /// <summary>Only another site may write one of its rows.</summary>
    NotHome = 7,

    /// <summary>A row has several versions, and a writer must choose.</summary>
    ConflictOpen = 8,
}

/// <summary>A rejected write, none of whose rows was changed.</summary>
/// <param name="Write">The index of the write in the upload.</param>
/// <param name="Row">The index, within the write, of the first rejected row.</param>
/// <param name="Detail">A message for people; empty if the kind is enough.</param>
public sealed record UploadRejection(
    int Write,
    int Row,
    RejectionKind Kind,
    string Detail,
    ImmutableArray<string> Columns
);

/// <summary>The device that sends an upload.</summary>
/// <param name="Key">Its key in <see cref="SystemTables.Devices"/>.</param>
/// <param name="Number">The upload's number; a device's first is 1.</param>
public sealed record UploadSender(ReadOnlyMemory<byte> Key, long Number, Hash128 Hash)
{
    /// <summary>The token whose quota its outcome counts against; null for none.</summary>
    public DeviceQuota? Limit { get; init; }

    /// <summary>Whether the upload would be applied, and is neither a retry nor out of step.</summary>
    public bool IsNext(IRowReader rows)
    {
        var last = rows.Get(SystemTables.Devices, Key.Span, rows.Position.Revision);
        return Number == (last is null ? 0 : DeviceRecord.Read(last.Value).Number) + 1;
    }
}

/// <summary>How much of <see cref="SystemTables.Devices"/> one token may fill.</summary>
/// <param name="Bytes">The maximum total bytes of their outcomes, not counting the first 512 of each.</param>
public sealed record DeviceQuota(string Token, long Devices, long Bytes);

/// <summary>A table that an upload writes.</summary>
/// <param name="Columns">Its columns; default if its rows are any JSON objects.</param>
/// <param name="MakesKeys">Whether its keys are generated from revisions, so that an upload can't insert a row.</param>
public sealed record UploadTable(string Name, ImmutableArray<TableColumn> Columns, bool MakesKeys = false);

/// <summary>A change of one row.</summary>
/// <param name="Table">The index of its table in the upload.</param>
/// <param name="Base">The row as the writer saw it, a JSON object; empty for an insert.</param>
/// <param name="Value">The row after the writer's change; empty for a delete.</param>
/// <param name="Generated">The times and UUIDs for columns that the value lacks, a JSON object; or empty.</param>
public sealed record UploadRow(
    int Table,
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte> Base,
    ReadOnlyMemory<byte> Value,
    ReadOnlyMemory<byte> Generated = default
);

/// <summary>Rows that change together or not at all.</summary>
/// <param name="Wins">Whether it also overwrites changes that the device has not seen.</param>
/// <param name="Rows">The rows, each once; none if the leader has rejected the write.</param>
public sealed record UploadedWrite(bool Wins, ImmutableArray<UploadRow> Rows);
