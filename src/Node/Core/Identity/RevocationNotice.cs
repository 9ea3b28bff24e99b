using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Identity;

/// <summary>
/// Tells other sites that an administrator has revoked a secret, deleted an issuer, or denied a subject. Each site
/// stores the notices that it has made or heard in <see cref="SystemTables.Revoked"/>, and passes them on. It acts on
/// each only once, so what an administrator creates again afterwards stays. Only requests make notices: an expiry or a
/// restore makes none.
/// </summary>
/// <param name="Id">A digest that only a site with the same secret or issuer can match. It admits nobody.</param>
/// <param name="At">
/// Tells it from an earlier revocation of the same thing: its time in microseconds since 1970, or more if the earlier
/// one has a later time.
/// </param>
/// <param name="Subject">The subject that an issuer denies; null for any other notice.</param>
/// <param name="Expires">When it may be removed; null for never.</param>
internal sealed record RevocationNotice(string Id, long At, string? Subject = null, DateTimeOffset? Expires = null)
{
    /// <summary>How long a notice outlasts its token's expiry, because another site may have set a later one.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromDays(30);

    /// <summary>Whether a link has brought it, so that this site's administrator may not know of it.</summary>
    [JsonIgnore]
    public bool IsHeard { get; init; }

    private static ReadOnlySpan<byte> Prefix => "notice/"u8;

    /// <summary>The row that is written with every notice, so that one lookup tells whether there is news.</summary>
    private static ReadOnlySpan<byte> MarkKey => "notices"u8;

    public static string Digest(params string[] parts) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', parts))));

    /// <summary>The revision at which this site last stored a notice; 0 for never.</summary>
    public static long LastRevision(IRowReader rows) =>
        rows.Get(SystemTables.Revoked, MarkKey, rows.Position.Revision)?.Revision ?? 0;

    public static RevocationNotice? Find(IRowReader rows, string id) =>
        rows.Get(SystemTables.Revoked, KeyOf(id), rows.Position.Revision) is { } row ? Read(row) : null;

    /// <summary>The rows of the notices, from an id on.</summary>
    public static IEnumerable<Row> RowsFrom(IRowReader rows, string id) =>
        rows.Range(
            SystemTables.Revoked,
            new KeyRange(KeyOf(id), KeyRange.Prefix(KeyOf("")).End),
            rows.Position.Revision
        );

    public static RevocationNotice Read(Row row)
    {
        var json = JsonElement.Parse(row.Value.Span);
        return new(
            Encoding.UTF8.GetString(row.Key.Span[Prefix.Length..]),
            json.GetProperty("at").GetInt64(),
            json.TryGetProperty("subject", out var subject) ? subject.GetString() : null,
            json.TryGetProperty("expires", out var expires) ? expires.GetDateTimeOffset() : null
        )
        {
            IsHeard = json.TryGetProperty("heard", out _),
        };
    }

    /// <summary>The operations that store notices; none for none.</summary>
    public static Operation[] Store(IReadOnlyCollection<RevocationNotice> notices) =>
        notices.Count == 0
            ? []
            :
            [
                .. notices.Select(static notice =>
                    Put(KeyOf(notice.Id), notice.At, notice.Subject, notice.Expires, notice.IsHeard)
                ),
                new Operation.Put(SystemTables.Revoked, MarkKey.ToArray(), "{}"u8.ToArray(), SystemTables.ContentType),
            ];

    /// <summary>Records that a notice has removed a row here, so that deleting it again succeeds once.</summary>
    public static Operation RecordRemoval(string table, string name, DateTimeOffset now) =>
        Put(RemovalKeyOf(table, name), UnixTime.ToMicroseconds(now), subject: null, now + Grace);

    public static byte[] RemovalKeyOf(string table, string name) => Encoding.UTF8.GetBytes($"removed/{table}/{name}");

    private static byte[] KeyOf(string id) => [.. Prefix, .. Encoding.UTF8.GetBytes(id)];

    private static Operation.Put Put(
        byte[] key,
        long at,
        string? subject,
        DateTimeOffset? expires,
        bool isHeard = false
    ) =>
        new(
            SystemTables.Revoked,
            key,
            JsonText.Write(json =>
            {
                json.WriteStartObject();
                json.WriteNumber("at", at);
                if (subject is not null)
                {
                    json.WriteString("subject", subject);
                }

                if (expires is { } end)
                {
                    json.WriteString("expires", end.UtcDateTime);
                }

                if (isHeard)
                {
                    json.WriteBoolean("heard", true);
                }

                json.WriteEndObject();
            }),
            SystemTables.ContentType
        );
}
