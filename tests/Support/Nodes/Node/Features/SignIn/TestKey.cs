using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace RaftCluster.Tests.Node.Features.SignIn;

/// <summary>A provider's private key. It signs without the library that the node verifies with.</summary>
internal sealed class TestKey(string? id, string algorithm, int rsaBits = 2048)
{
    private readonly AsymmetricAlgorithm _key = algorithm switch
    {
        "ES256" => OnCurve(ECCurve.NamedCurves.nistP256),
        "ES384" => OnCurve(ECCurve.NamedCurves.nistP384),
        "ES512" => OnCurve(ECCurve.NamedCurves.nistP521),
        _ => RSA.Create(rsaBits),
    };

    /// <summary>A key of any kind. RSA keys are slow to generate, but Wine has no others.</summary>
    public TestKey(string? id)
        : this(id, Needs.IsWine ? "RS256" : "ES256") { }

    /// <summary>Parses JSON that may have <c>'</c> for quotes.</summary>
    public static JsonObject Json(string text) => JsonNode.Parse(text.Replace('\'', '"'))!.AsObject();

    /// <summary>Sets the members of a patch, and removes those that are null in it.</summary>
    public static JsonObject Patched(JsonObject json, string patch)
    {
        foreach (var (name, value) in Json(patch))
        {
            json.Remove(name);
            if (value is not null)
            {
                json[name] = value.DeepClone();
            }
        }

        return json;
    }

    public static string Encode(string text) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(text));

    /// <summary>The public key as a JWK.</summary>
    public string Jwk()
    {
        JsonObject jwk = id is null ? [] : new() { ["kid"] = id };
        if (_key is RSA rsa)
        {
            var parts = rsa.ExportParameters(includePrivateParameters: false);
            jwk["kty"] = "RSA";
            jwk["n"] = Base64Url.EncodeToString(parts.Modulus);
            jwk["e"] = Base64Url.EncodeToString(parts.Exponent);
        }
        else
        {
            var point = ((ECDsa)_key).ExportParameters(includePrivateParameters: false).Q;
            jwk["kty"] = "EC";
            jwk["crv"] = $"P-{_key.KeySize}";
            jwk["x"] = Base64Url.EncodeToString(point.X);
            jwk["y"] = Base64Url.EncodeToString(point.Y);
        }

        return jwk.ToJsonString();
    }

    /// <summary>Signs the text of some claims.</summary>
    public string Sign(string claims, string headerPatch = "{}")
    {
        JsonObject header = id is null ? new() { ["alg"] = algorithm } : new() { ["alg"] = algorithm, ["kid"] = id };
        var signed = $"{Encode(Patched(header, headerPatch).ToJsonString())}.{Encode(claims)}";
        var bytes = Encoding.ASCII.GetBytes(signed);
        var hash = new HashAlgorithmName($"SHA{algorithm[2..]}");
        var padding = algorithm[0] == 'P' ? RSASignaturePadding.Pss : RSASignaturePadding.Pkcs1;
        var signature = _key is RSA rsa ? rsa.SignData(bytes, hash, padding) : ((ECDsa)_key).SignData(bytes, hash);
        return $"{signed}.{Base64Url.EncodeToString(signature)}";
    }

    private static ECDsa OnCurve(ECCurve curve)
    {
        Needs.Ecdsa();
        return ECDsa.Create(curve);
    }
}
