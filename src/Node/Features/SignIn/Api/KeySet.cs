using System.Buffers.Text;
using System.Collections.Immutable;
using System.Security.Cryptography;
using System.Text.Json;
using Microsoft.IdentityModel.Tokens;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>A public key that can verify JWTs.</summary>
/// <param name="Id">Its <c>kid</c>; null if it has none.</param>
/// <param name="Algorithms">The algorithms that it may be used with.</param>
/// <param name="Key">The key, for the library.</param>
internal sealed record SigningKey(string? Id, ImmutableArray<string> Algorithms, SecurityKey Key, JsonElement Json);

/// <summary>The usable keys of a JWKS (RFC 7517). Other keys are skipped, so that they don't spoil the set.</summary>
/// <param name="Keys">The usable keys.</param>
/// <param name="Error">Which keys were skipped and why, or that there is no key; otherwise null.</param>
internal sealed record KeySet(ImmutableArray<SigningKey> Keys, string? Error)
{
    public const int MaxKeys = 32;

    private const int MinRsaBits = 2048;
    private const int MaxRsaBits = 8192;
    private const int MaxIdLength = 256;
    private const int MaxReportedKeys = 4;

    /// <summary>The members of a key that are stored: its type, id and algorithm, and its RSA or EC numbers.</summary>
    private static readonly string[] _publicMembers = ["kty", "kid", "alg", "n", "e", "crv", "x", "y"];

    /// <summary>The algorithms that a JWT may be signed with.</summary>
    public static ImmutableArray<string> Algorithms { get; } =
    ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"];

    /// <summary>The set of an issuer whose keys were never fetched.</summary>
    public static KeySet Empty { get; } = new([], null);

    /// <summary>The <c>kid</c> of each key that has one.</summary>
    public IEnumerable<string> Ids => Keys.Select(static key => key.Id).OfType<string>();

    /// <summary>Parses a JWKS.</summary>
    /// <returns>The error that rejects the set as a whole; otherwise null, even if keys were skipped.</returns>
    public static ValidationError? Parse(JsonElement json, out KeySet set)
    {
        set = Empty;
        if (json.Member("keys") is not { ValueKind: JsonValueKind.Array } list)
        {
            return new ValidationError("", "is not a JWKS: an object with the array \"keys\" is expected");
        }

        List<SigningKey> keys = [];
        List<string> errors = [];
        foreach (var listed in list.EnumerateArray())
        {
            var jwk = JwkForm.Of(listed);
            if (IsSecret(jwk))
            {
                return new ValidationError("", "has a private or symmetric key: only public keys belong here");
            }

            // Providers list their keys for encryption too, which is no error.
            if (jwk.Text("use") == "enc")
            {
                continue;
            }

            var error = keys.Count == MaxKeys ? $"an issuer may have at most {MaxKeys} keys" : TryAdd(jwk, keys);
            if (error is not null && errors.Count < MaxReportedKeys)
            {
                errors.Add($"the key {Jwt.Quote(jwk.Text("kid"))} is skipped: {error}");
            }
        }

        if (keys.Count == 0)
        {
            errors.Insert(0, "there is no usable key");
        }

        set = new([.. keys], errors.Count == 0 ? null : string.Join("; ", errors));
        return null;
    }

    /// <summary>
    /// Writes the usable keys as a JWKS. They are sorted, so that the same keys in another order give the same bytes.
    /// </summary>
    public void Write(Utf8JsonWriter json)
    {
        json.WriteStartObject();
        json.WriteStartArray("keys");
        foreach (var key in Keys.OrderBy(static key => key.Id, StringComparer.Ordinal))
        {
            json.WriteStartObject();
            foreach (var name in _publicMembers.Where(name => key.Json.Text(name) is not null))
            {
                json.WriteString(name, key.Json.Text(name));
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteEndObject();
    }

    /// <summary>Whether a key has a private part (<c>d</c>), or is a symmetric key (<c>k</c>).</summary>
    private static bool IsSecret(JsonElement jwk) => jwk.Text("d") is not null || jwk.Text("k") is not null;

    /// <returns>Why the key can't be used; null if it was added.</returns>
    private static string? TryAdd(JsonElement jwk, List<SigningKey> keys)
    {
        // SPIFFE marks its keys for JWTs as jwt-svid.
        if (jwk.Text("use") is not (null or "sig" or "jwt-svid"))
        {
            return $"its use is {Jwt.Quote(jwk.Text("use"))}, not sig";
        }

        if (jwk.Member("key_ops") is not null && !ClaimPointer.Of("key_ops").HasAny(jwk, ["verify", "sign"]))
        {
            return "its key_ops do not have verify";
        }

        ImmutableArray<string> algorithms = (jwk.Text("kty"), jwk.Text("crv")) switch
        {
            ("RSA", _) => ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"],
            ("EC", "P-256") => ["ES256"],
            ("EC", "P-384") => ["ES384"],
            ("EC", "P-521") => ["ES512"],
            _ => [],
        };
        // A key that names an algorithm may be used only with that one.
        algorithms = algorithms.RemoveAll(algorithm => jwk.Text("alg") is { } only && only != algorithm);
        if (algorithms.IsEmpty)
        {
            var kind = jwk.Text("kty") == "OKP" ? "EdDSA" : "its algorithm";
            return $"{kind} is not supported, only {string.Join(", ", Algorithms)}";
        }

        if (jwk.Text("kid") is { Length: > MaxIdLength })
        {
            return $"its kid has more than {MaxIdLength} characters";
        }

        try
        {
            var key = Import(jwk);
            if (key is RsaSecurityKey { KeySize: < MinRsaBits or > MaxRsaBits })
            {
                return $"an RSA key needs {MinRsaBits} to {MaxRsaBits} bits";
            }

            keys.Add(new SigningKey(jwk.Text("kid"), algorithms, key, jwk));
            return null;
        }
        catch (Exception invalid) when (invalid is FormatException or CryptographicException or ArgumentException)
        {
            return "it is not a valid public key";
        }
    }

    private static SecurityKey Import(JsonElement jwk)
    {
        if (jwk.Text("kty") == "RSA")
        {
            return new RsaSecurityKey(RSA.Create(new RSAParameters { Modulus = Bytes("n"), Exponent = Bytes("e") }));
        }

        var curve = jwk.Text("crv") switch
        {
            "P-256" => ECCurve.NamedCurves.nistP256,
            "P-384" => ECCurve.NamedCurves.nistP384,
            _ => ECCurve.NamedCurves.nistP521,
        };
        var point = new ECPoint { X = Bytes("x"), Y = Bytes("y") };
        return new ECDsaSecurityKey(ECDsa.Create(new ECParameters { Curve = curve, Q = point }));

        byte[] Bytes(string name) =>
            Base64Url.DecodeFromChars(jwk.Text(name)) is { Length: > 0 } bytes ? bytes : throw new FormatException();
    }
}
