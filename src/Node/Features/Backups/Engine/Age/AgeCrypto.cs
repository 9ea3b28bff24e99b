using System.Buffers.Binary;
using System.Security.Cryptography;
using Org.BouncyCastle.Math.EC.Rfc7748;

namespace RaftCluster.Node.Features.Backups.Age;

/// <summary>
/// The keys and nonces of age version 1 (https://c2sp.org/age). Each file has a random file key. The header has that
/// key once for each recipient, and the payload is encrypted in chunks. All primitives come from libraries.
/// </summary>
internal static class AgeCrypto
{
    /// <summary>The length of X25519 keys, derived keys and the header's MAC.</summary>
    public const int KeyBytes = 32;

    public const int FileKeyBytes = 16;

    /// <summary>The length of the random nonce between the header and the first chunk.</summary>
    public const int PayloadNonceBytes = 16;

    /// <summary>The length of the authentication tag that follows each ciphertext.</summary>
    public const int TagBytes = 16;

    /// <summary>The length of the plaintext of every chunk but the last.</summary>
    public const int ChunkBytes = 64 << 10;

    private const int NonceBytes = 12;

    public static byte[] PublicKey(byte[] privateKey)
    {
        var publicKey = new byte[KeyBytes];
        X25519.GeneratePublicKey(privateKey, 0, publicKey, 0);
        return publicKey;
    }

    /// <summary>False for a point of low order, with which every private key yields the same secret.</summary>
    public static bool IsUsable(byte[] publicKey) => SharedSecret(new byte[KeyBytes], publicKey) is not null;

    /// <summary>
    /// Encrypts a file key to a recipient, with a new ephemeral key pair. The header must store both results: the
    /// share, which is the ephemeral public key, and the encrypted file key.
    /// </summary>
    public static (byte[] Share, byte[] WrappedKey) Wrap(byte[] fileKey, byte[] recipient)
    {
        var ephemeral = RandomNumberGenerator.GetBytes(KeyBytes);
        var share = PublicKey(ephemeral);
        var secret = SharedSecret(ephemeral, recipient) ?? throw new CryptographicException("The key has low order.");
        using var cipher = WrapCipher(secret, share, recipient);
        var wrapped = new byte[FileKeyBytes + TagBytes];
        cipher.Encrypt(new byte[NonceBytes], fileKey, wrapped.AsSpan(..FileKeyBytes), wrapped.AsSpan(FileKeyBytes..));
        return (share, wrapped);
    }

    /// <summary>Decrypts a file key. Returns null if it was encrypted to another key.</summary>
    public static byte[]? Unwrap(byte[] share, byte[] wrappedKey, byte[] privateKey, byte[] publicKey)
    {
        if (SharedSecret(privateKey, share) is not { } secret)
        {
            return null;
        }

        using var cipher = WrapCipher(secret, share, publicKey);
        var fileKey = new byte[FileKeyBytes];
        return TryDecrypt(cipher, new byte[NonceBytes], wrappedKey, fileKey) ? fileKey : null;
    }

    /// <summary>Computes the MAC of a header, up to and including its three dashes.</summary>
    public static byte[] HeaderMac(byte[] fileKey, ReadOnlySpan<byte> header) =>
        HMACSHA256.HashData(DeriveKey(fileKey, [], "header"u8), header);

    /// <summary>Creates the cipher of a file's chunks.</summary>
    public static ChaCha20Poly1305 PayloadCipher(byte[] fileKey, ReadOnlySpan<byte> nonce) =>
        new(DeriveKey(fileKey, nonce, "payload"u8));

    /// <summary>A chunk's nonce. It makes moved chunks and a truncated file fail authentication.</summary>
    public static byte[] ChunkNonce(long index, bool isLast)
    {
        var nonce = new byte[NonceBytes];
        BinaryPrimitives.WriteInt64BigEndian(nonce.AsSpan(^9..^1), index);
        nonce[^1] = isLast ? (byte)1 : (byte)0;
        return nonce;
    }

    /// <summary>Decrypts a ciphertext that ends with its tag. Returns false if the tag does not match.</summary>
    public static bool TryDecrypt(ChaCha20Poly1305 cipher, byte[] nonce, ReadOnlySpan<byte> input, Span<byte> output)
    {
        try
        {
            cipher.Decrypt(nonce, input[..^TagBytes], input[^TagBytes..], output[..(input.Length - TagBytes)]);
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            return false;
        }
    }

    private static byte[]? SharedSecret(byte[] privateKey, byte[] publicKey)
    {
        var secret = new byte[KeyBytes];
        return X25519.CalculateAgreement(privateKey, 0, publicKey, 0, secret, 0) ? secret : null;
    }

    private static ChaCha20Poly1305 WrapCipher(byte[] secret, byte[] share, byte[] recipient) =>
        new(DeriveKey(secret, [.. share, .. recipient], "age-encryption.org/v1/X25519"u8));

    private static byte[] DeriveKey(byte[] secret, ReadOnlySpan<byte> salt, ReadOnlySpan<byte> label)
    {
        var key = new byte[KeyBytes];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, secret, key, salt, label);
        return key;
    }
}
