using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// The rows of a store that give or revoke access. A full backup has them as its first file, so that the restore of an
/// earlier backup can see what was revoked since, and reads nothing else of it.
/// </summary>
/// <param name="Time">The time of the store's last entry, in microseconds since 1970.</param>
/// <param name="Timelines">All that the store lists.</param>
internal sealed record AccessSummary(
    long Revision,
    long Time,
    ImmutableArray<Timeline> Timelines,
    List<SystemChange> Rows
)
{
    public const string FileName = "access.json";

    /// <summary>It is built in memory, so a backup of more such rows gets none.</summary>
    private const long MaxBytes = 16 << 20;

    private const long MaxBytesOfOneIssuer = 1 << 20;

    private static readonly string[] _tables =
    [
        SystemTables.Tokens,
        SystemTables.Roles,
        SystemTables.Issuers,
        SystemTables.Revoked,
    ];

    public static AccessSummary Of(IRowReader rows) =>
        new(
            rows.Position.Revision,
            rows.Position.Time,
            rows.Timelines.Listed,
            [
                .. from table in _tables
                from row in rows.Range(table, KeyRange.All, rows.Position.Revision)
                from version in VersionsOf(rows, table, row)
                select version,
            ]
        );

    /// <summary>The content of the file; null if it would be too large.</summary>
    public static byte[]? Encode(IRowReader rows) =>
        _tables.Sum(table => rows.SizeOf(table).Bytes) > MaxBytes
            ? null
            : JsonSerializer.SerializeToUtf8Bytes(Of(rows), BackupJson.Default.AccessSummary);

    /// <summary>Reads it from a full backup of which only the header has been read; null if that has none.</summary>
    /// <exception cref="BackupException">It is corrupt.</exception>
    public static AccessSummary? Read(BackupReader backup)
    {
        try
        {
            return backup.Header.Files[0].Name == FileName
                ? JsonSerializer.Deserialize(backup.ReadFirstFile(), BackupJson.Default.AccessSummary)
                : null;
        }
        catch (JsonException malformed)
        {
            throw backup.DamageError(backup.Offset, $"{FileName} is invalid: {malformed.Message}");
        }
    }

    /// <summary>
    /// A row's revision shows that it has changed, even if it was changed back. Only for an issuer does it matter how,
    /// because the leader writes that row too. So an issuer comes with its history.
    /// </summary>
    private static IEnumerable<SystemChange> VersionsOf(IRowReader rows, string table, Row current)
    {
        var bytesLeft = table == SystemTables.Issuers ? MaxBytesOfOneIssuer : 0;
        Row? row = current;
        while (row is not null)
        {
            bytesLeft -= row.Value.Length;
            var earlier =
                bytesLeft > 0 && row.Revision > Math.Max(row.Created, rows.OldestRevision)
                    ? rows.Get(table, row.Key.Span, row.Revision - 1)
                    : null;
            var (key, value) = (row.Key.ToArray(), row.Value.ToArray());
            yield return new SystemChange(row.Revision, rows.Position.Time, table, key, row.Created, value)
            {
                FollowsUnknown = earlier is null && row.Revision != row.Created,
            };
            row = earlier;
        }
    }
}
