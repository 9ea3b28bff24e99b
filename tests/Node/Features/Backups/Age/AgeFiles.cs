using RaftCluster.Node.Features.Backups.Age;

namespace RaftCluster.Tests.Node.Features.Backups.Age;

/// <summary>Two key pairs from <c>age-keygen</c> that protect nothing, and encryption in memory.</summary>
internal static class AgeFiles
{
    public const string PublicKey = "age1x6uek99k6cs0gdygtf7dr6qvdkf94xduj7n6vwypt20z0kl3caas84zxlh";
    public const string PrivateKey = "AGE-SECRET-KEY-14NSSDWPD2UYPYV2HQNT6CNS78HX7R3HEDC80YQQ3YS3NNL3DS3MSU4V2D2";
    public const string OtherPublicKey = "age1y9wrwtj79rsa0qvd9r58sr8gyq8su0ewma5utxnwkqqxxvq5ssfq8zzzgr";
    public const string OtherPrivateKey = "AGE-SECRET-KEY-1WSM060F4VC7PD85PEHWHKHHXHHRDL9KEAQUMP2YC3AZ9VSRKJMUQW79H45";

    public static byte[] Content(int length)
    {
        var content = new byte[length];
        new Random(length).NextBytes(content);
        return content;
    }

    public static async Task<byte[]> EncryptAsync(byte[] content, string recipients = PublicKey)
    {
        Needs.ChaCha20();
        using var file = new MemoryStream();
        await using var age = new AgeWriteStream(file, AgeRecipients.Parse(recipients, "recipients"));
        foreach (var piece in content.Chunk(40_000))
        {
            await age.WriteAsync(piece);
        }

        await age.CompleteAsync(CancellationToken.None);
        return file.ToArray();
    }

    public static byte[] Decrypt(byte[] file, string identities = PrivateKey)
    {
        using var age = AgeReadStream.Open(new MemoryStream(file), "file", AgeIdentities.Parse(identities, "key.txt"));
        using var content = new MemoryStream();
        age.CopyTo(content, bufferSize: 5_000);
        return content.ToArray();
    }
}
