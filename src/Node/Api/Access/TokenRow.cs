using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A token as it is stored in <see cref="SystemTables.Tokens"/>, under its name. A reader of the row can't reconstruct
/// the token: only a hash of the secret is stored, and a generated secret is 32 random bytes.
/// </summary>
/// <param name="On">The scopes that it is limited to; empty for all rows.</param>
/// <param name="Hash">SHA-256 of its secret.</param>
internal sealed record TokenRow(Right Right, ImmutableArray<Scope> On, ImmutableArray<byte> Hash)
{
    private const int SecretBytes = 32;

    /// <summary>The roles of etcd's API that it was granted. Some may have been deleted since.</summary>
    public ImmutableArray<RoleGrant> Roles { get; init; } = [];

    /// <summary>When it expires; null for never.</summary>
    public DateTimeOffset? Expires { get; init; }

    /// <summary>How much it may use of each node.</summary>
    public CallerLimits Limits { get; init; } = CallerLimits.None;

    /// <summary>The parts of the API that are taken away from it.</summary>
    public Capability Without { get; init; }

    /// <summary>How its secret is derived from a password; null when the secret is the password.</summary>
    public PasswordSalt? Password { get; init; }

    /// <summary>
    /// Whether it may monitor only because every user of etcd's API may, and was not granted that role.
    /// </summary>
    public bool IsRoleImplicit { get; init; }

    /// <summary>Whether a restore or a recovery has disabled it, so that it admits nobody.</summary>
    public bool IsDisabled { get; init; }

    /// <summary>The value of <see cref="IsRoleImplicit"/> in a row without it. Only etcd's API stores a salt.</summary>
    private bool IsRoleImplicitByDefault => Right == Right.Monitor && Password is not null;

    /// <summary>Finds a token; null when there is none.</summary>
    public static TokenRow? Find(IRowReader rows, string name) =>
        name.Length > 0
        && rows.Get(SystemTables.Tokens, Encoding.UTF8.GetBytes(name), rows.Position.Revision) is { } row
            ? Read(row.Value)
            : null;

    /// <summary>Its roles that still exist.</summary>
    public ImmutableArray<RoleGrant> RolesIn(IRowReader rows) => Roles.RemoveAll(role => role.Find(rows) is null);

    /// <summary>Generates a random secret of 43 letters, digits, - and _.</summary>
    public static string NewSecret()
    {
        Span<byte> secret = stackalloc byte[SecretBytes];
        RandomNumberGenerator.Fill(secret);
        return System.Buffers.Text.Base64Url.EncodeToString(secret);
    }

    public static byte[] HashOf(ReadOnlySpan<char> secret) =>
        SHA256.HashData(Encoding.UTF8.GetBytes(secret.ToString()));

    public bool MatchesSecret(ReadOnlySpan<char> secret) =>
        CryptographicOperations.FixedTimeEquals(HashOf(secret), Hash.AsSpan());

    public static TokenRow Read(ReadOnlyMemory<byte> stored)
    {
        using var json = JsonDocument.Parse(stored);
        var root = json.RootElement;
        var on = root.TryGetProperty("on", out var list) ? list.EnumerateArray().Select(ReadStoredScope) : [];
        var reader = new ObjectReader(root);
        var token = new TokenRow(
            Rights.Read(root.GetProperty("role").GetString())
                ?? throw new ExpectationException("a stored token has a role"),
            [.. on],
            [.. Convert.FromHexString(root.GetProperty("sha256").GetString()!)]
        )
        {
            Roles = root.TryGetProperty("roles", out var roles)
                ? [.. roles.EnumerateObject().Select(static role => new RoleGrant(role.Name, role.Value.GetInt64()))]
                : [],
            Expires = root.TryGetProperty("expires", out var expires) ? expires.GetDateTimeOffset() : null,
            IsDisabled = Enabling.IsDisabled(root),
            Limits = CallerLimits.Read(reader),
            Without = Capabilities.ReadWithout(reader),
            Password = root.TryGetProperty("salt", out var salt)
                ? new(salt.GetString()!, root.GetProperty("rounds").GetInt32())
                : null,
        };
        return token with
        {
            IsRoleImplicit = root.TryGetProperty("implicit", out var flag)
                ? flag.GetBoolean()
                : token.IsRoleImplicitByDefault,
        };
    }

    private static Scope ReadStoredScope(JsonElement text)
    {
        var error = Scope.Read(text.GetString()!, out var scope);
        return error is null ? scope : throw new ExpectationException("a stored token is for tables");
    }

    public byte[] ToJson() =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            WriteMembers(json);
            json.WriteString("sha256", Convert.ToHexStringLower(Hash.AsSpan()));
            if (Password is { } password)
            {
                json.WriteString("salt", password.Salt);
                json.WriteNumber("rounds", password.Rounds);
            }

            if (IsRoleImplicit != IsRoleImplicitByDefault)
            {
                json.WriteBoolean("implicit", IsRoleImplicit);
            }

            if (!Roles.IsEmpty)
            {
                json.WriteStartObject("roles");
                foreach (var role in Roles)
                {
                    // The revision that created the role tells it from a later role of the same name.
                    json.WriteNumber(role.Name, role.Created);
                }

                json.WriteEndObject();
            }

            json.WriteEndObject();
        });

    /// <summary>Writes the JSON members that clients may see.</summary>
    public void WriteMembers(Utf8JsonWriter json)
    {
        json.WriteString("role", Rights.Text(Right));
        if (Expires is { } expires)
        {
            json.WriteString("expires", expires.UtcDateTime);
        }

        Enabling.WriteField(json, IsDisabled);
        Limits.Write(json);
        Capabilities.WriteWithout(json, Without);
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
