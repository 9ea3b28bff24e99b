using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A token as its row in <see cref="SystemTables.Tokens"/> says, under its name. Whoever reads the row can't make the token of it: only
/// a hash of its secret is kept, and that is 32 bytes of chance.
/// </summary>
/// <param name="Right">What it may do.</param>
/// <param name="On">The rows that it is limited to; none for all.</param>
/// <param name="Hash">SHA-256 of its secret.</param>
internal sealed record TokenRow(Right Right, ImmutableArray<Scope> On, ImmutableArray<byte> Hash)
{
    private const int SecretBytes = 32;

    /// <summary>A secret of chance: 43 letters, digits, - and _.</summary>
    public static string NewSecret()
    {
        Span<byte> secret = stackalloc byte[SecretBytes];
        RandomNumberGenerator.Fill(secret);
        return System.Buffers.Text.Base64Url.EncodeToString(secret);
    }

    /// <summary>What is kept of a secret.</summary>
    public static byte[] HashOf(ReadOnlySpan<char> secret) => SHA256.HashData(Encoding.UTF8.GetBytes(secret.ToString()));

    /// <summary>Whether this is its secret.</summary>
    public bool Has(ReadOnlySpan<char> secret) => CryptographicOperations.FixedTimeEquals(HashOf(secret), Hash.AsSpan());

    /// <summary>Reads a stored one.</summary>
    public static TokenRow Read(ReadOnlyMemory<byte> stored)
    {
        using var json = JsonDocument.Parse(stored);
        var root = json.RootElement;
        var on = root.TryGetProperty("on", out var list)
            ? list.EnumerateArray().Select(item => Scope.Read(item.GetString()!, out var scope) is null
                ? scope
                : throw new InvariantException("a stored token is for tables"))
            : [];
        return new TokenRow(
            Rights.Read(root.GetProperty("role").GetString()) ?? throw new InvariantException("a stored token has a role"),
            [.. on],
            [.. Convert.FromHexString(root.GetProperty("sha256").GetString()!)]);
    }

    /// <summary>What is stored of it.</summary>
    public byte[] ToJson() => Tables.JsonText.Write(json =>
    {
        json.WriteStartObject();
        WriteMembers(json);
        json.WriteString("sha256", Convert.ToHexStringLower(Hash.AsSpan()));
        json.WriteEndObject();
    });

    /// <summary>Writes what may be shown of it.</summary>
    public void WriteMembers(Utf8JsonWriter json)
    {
        json.WriteString("role", Rights.Text(Right));
        if (On.IsEmpty)
        {
            return;
        }

        json.WriteStartArray("on");
        foreach (var scope in On)
        {
            json.WriteStringValue(scope.ToString());
        }

        json.WriteEndArray();
    }
}
