using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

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
/// <param name="Expires">When <see cref="TokenSweep"/> may remove it; null for never.</param>
internal sealed record RevocationNotice(string Id, long At, string? Subject = null, DateTimeOffset? Expires = null)
{
    /// <summary>How long a notice outlasts its token's expiry, because another site may have set a later one.</summary>
    public static readonly TimeSpan Grace = TimeSpan.FromDays(30);

    private static ReadOnlySpan<byte> Prefix => "notice/"u8;

    /// <summary>The row that is written with every notice, so that one lookup tells whether there is news.</summary>
    private static ReadOnlySpan<byte> MarkKey => "notices"u8;

    /// <summary>
    /// The same secret is one credential under any name. But the name of a site's or a replica's token says whom it
    /// admits, so revoking one site's token leaves the links of the others alone, even if they all use one secret.
    /// </summary>
    public static string IdOf(string name, TokenRow token) =>
        Digest("token", Rights.IsForNodes(token.Right) ? name : "", Convert.ToHexStringLower(token.Hash.AsSpan()));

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
        );
    }

    /// <summary>What a site adds to the transaction that writes or deletes a token, a role or an issuer.</summary>
    /// <param name="rows">The leader's current rows.</param>
    /// <param name="after">The row's new value; null if it is deleted.</param>
    public static Operation[] OfChange(NodeServices node, IRowReader rows, string table, string name, byte[]? after)
    {
        if (OwnSite.Read(rows) is null)
        {
            return [];
        }

        var now = node.Consensus.Clock.GetUtcNow();
        var before = rows.Get(table, Encoding.UTF8.GetBytes(name), rows.Position.Revision);
        IEnumerable<RevocationNotice> notices = table switch
        {
            SystemTables.Tokens when before is not null => OfToken(name, TokenRow.Read(before.Value), after, now),
            SystemTables.Issuers => OfIssuer(name, before, after),
            _ => [],
        };
        var time = UnixTime.ToMicroseconds(now);
        return Store([.. notices.Select(one => one with { At = Math.Max(time, (Find(rows, one.Id)?.At ?? 0) + 1) })]);
    }

    /// <summary>The operations that store notices; none for none.</summary>
    public static Operation[] Store(IReadOnlyCollection<RevocationNotice> notices) =>
        notices.Count == 0
            ? []
            :
            [
                .. notices.Select(static notice => Put(KeyOf(notice.Id), notice.At, notice.Subject, notice.Expires)),
                new Operation.Put(SystemTables.Revoked, MarkKey.ToArray(), "{}"u8.ToArray(), SystemTables.ContentType),
            ];

    /// <summary>Records that a notice has removed a row here, for <see cref="CredentialRemoval"/>.</summary>
    public static Operation RecordRemoval(string table, string name, DateTimeOffset now) =>
        Put(RemovalKeyOf(table, name), UnixTime.ToMicroseconds(now), subject: null, now + Grace);

    public static byte[] RemovalKeyOf(string table, string name) => Encoding.UTF8.GetBytes($"removed/{table}/{name}");

    private static byte[] KeyOf(string id) => [.. Prefix, .. Encoding.UTF8.GetBytes(id)];

    private static RevocationNotice[] OfToken(string name, TokenRow before, byte[]? after, DateTimeOffset now)
    {
        if (after is not null && TokenRow.Read(after).Hash.AsSpan().SequenceEqual(before.Hash.AsSpan()))
        {
            return [];
        }

        var end = before.Expires < now ? now : before.Expires;
        return [new(IdOf(name, before), At: 0, Expires: end < DateTimeOffset.MaxValue - Grace ? end + Grace : null)];
    }

    private static IEnumerable<RevocationNotice> OfIssuer(string name, Row? before, byte[]? after)
    {
        var old = before is null ? null : IssuerRow.Read(name, before.Value);
        if (after is null)
        {
            return old is null ? [] : [new RevocationNotice(old.Id, At: 0)];
        }

        var issuer = IssuerRow.Read(name, after);
        return issuer
            .Denied.Except(old is not null && old.Iss == issuer.Iss ? old.Denied : [], StringComparer.Ordinal)
            .Select(subject => new RevocationNotice(issuer.IdOfDenial(subject), At: 0, subject));
    }

    private static Operation.Put Put(byte[] key, long at, string? subject, DateTimeOffset? expires) =>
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

                json.WriteEndObject();
            }),
            SystemTables.ContentType
        );
}
