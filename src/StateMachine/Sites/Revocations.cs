using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Keeps <see cref="SystemTables.Revoked"/>, by which <c>site check</c> tells a revoked token or a deleted issuer from
/// one that was never copied. Replacing a secret revokes it too, and storing it again lifts the revocation.
/// </summary>
public static class Revocations
{
    /// <param name="hash">The SHA-256 of its secret.</param>
    public static bool HasToken(IRowReader rows, string name, ReadOnlySpan<byte> hash)
    {
        var key = Encoding.UTF8.GetBytes($"token/{name}/{Convert.ToHexStringLower(hash)}");
        return rows.Get(SystemTables.Revoked, key, rows.Position.Revision) is not null;
    }

    /// <param name="row">A changed row of <c>$tokens</c> or <c>$issuers</c>.</param>
    internal static void Record(Overlay rows, OverlayRow row)
    {
        using var before = row.Before.Exists ? JsonDocument.Parse(rows.ValueBefore(row)) : null;
        using var after = row.Metadata.Exists ? JsonDocument.Parse(row.Value) : null;
        var (revoked, valid) = (KeyOf(row, before), KeyOf(row, after));
        if (revoked is not null && revoked != valid)
        {
            var json = new RowJson();
            json.Begin('{');
            json.Member("at", rows.Time);
            json.Member("expires", before!.RootElement.TryGetProperty("expires", out var end) ? end.ToString() : null);
            json.End('}');
            rows.Put(SystemTables.Revoked, Encoding.UTF8.GetBytes(revoked), SystemTables.ContentType, json.ToArray());
        }

        if (valid is not null)
        {
            rows.Delete(SystemTables.Revoked, Encoding.UTF8.GetBytes(valid));
        }
    }

    /// <summary>The key under which a token's or an issuer's row is recorded once it is revoked.</summary>
    public static string KeyOf(string name, JsonElement row) =>
        // Readers must not get the hash of a password.
        row.TryGetProperty("salt", out _)
            ? $"token/{name}"
        : row.TryGetProperty("sha256", out var hash) ? $"token/{name}/{hash}"
        : $"issuer/{name}";

    private static string? KeyOf(OverlayRow row, JsonDocument? value) =>
        value is null ? null : KeyOf(Encoding.UTF8.GetString(row.Id.Key), value.RootElement);
}
