using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>The signature of Standard Webhooks: HMAC-SHA256 over the id, the time and the body.</summary>
internal static class WebhookSignature
{
    /// <summary>Makes the value of <c>webhook-signature</c>, with a signature for each key.</summary>
    /// <param name="keys">The signing keys: several while a secret is being rotated.</param>
    public static string Sign(ReadOnlySpan<byte[]> keys, string id, string timestamp, ReadOnlySpan<byte> body)
    {
        var head = Encoding.UTF8.GetBytes($"{id}.{timestamp}.");
        Span<byte> hash = stackalloc byte[HMACSHA256.HashSizeInBytes];
        var signatures = new List<string>(keys.Length + 1);
        foreach (var key in keys)
        {
            using var hmac = IncrementalHash.CreateHMAC(HashAlgorithmName.SHA256, key);
            hmac.AppendData(head);
            hmac.AppendData(body);
            hmac.GetHashAndReset(hash);
            signatures.Add($"v1,{Convert.ToBase64String(hash)}");
        }

        if (keys.Length > 1)
        {
            // The verifiers for .NET never check the last of several signatures, so append a duplicate.
            signatures.Add(signatures[0]);
        }

        return string.Join(' ', signatures);
    }
}
