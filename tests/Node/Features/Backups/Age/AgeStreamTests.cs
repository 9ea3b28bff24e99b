using System.Text;
using CsCheck;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Age;
using static RaftCluster.Tests.Node.Features.Backups.Age.AgeFiles;

namespace RaftCluster.Tests.Node.Features.Backups.Age;

/// <summary>An encrypted file yields its complete content or an error.</summary>
public sealed class AgeStreamTests
{
    private const int Chunk = AgeCrypto.ChunkBytes;
    private const int EncryptedChunk = Chunk + AgeCrypto.TagBytes;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, InlineData(0), InlineData(1), InlineData(Chunk), InlineData(Chunk + 1), InlineData(3 * Chunk)]
    public async Task Each_recipient_decrypts_the_content(int length)
    {
        var file = await EncryptAsync(Content(length), $"{PublicKey}\n{OtherPublicKey}");

        Assert.Equal(Content(length), Decrypt(file));
        Assert.Equal(Content(length), Decrypt(file, OtherPrivateKey));
    }

    [Theory, InlineData(0), InlineData(5), InlineData(Chunk)]
    public void Clear_file_passes_through(int length) => Assert.Equal(Content(length), Decrypt(Content(length)));

    [Fact]
    public async Task Wrong_or_missing_key_is_a_usage_error()
    {
        var file = await EncryptAsync(Content(10));

        var wrong = Assert.Throws<AgeNoKeyException>(() => Decrypt(file, OtherPrivateKey));
        var missing = Assert.Throws<AgeNoKeyException>(() =>
            AgeReadStream.Open(new MemoryStream(file), "file", AgeIdentities.None)
        );

        Assert.Equal(
            (2, "file is encrypted, and no key in --identity can decrypt it"),
            (wrong.ExitCode, wrong.Message)
        );
        Assert.Contains("with --identity", missing.Message, StringComparison.Ordinal);
        Assert.Equal(Content(10), Decrypt(file, $"{OtherPrivateKey}\n{PrivateKey}"));
    }

    [Fact]
    public void Armored_file_is_rejected_with_advice() =>
        Assert.Contains(
            "age -d",
            Assert.Throws<AgeNoKeyException>(() => Decrypt([.. "-----BEGIN AGE ENCRYPTED FILE-----\n"u8])).Message,
            StringComparison.Ordinal
        );

    [Theory, InlineData(Chunk + 1), InlineData(2 * Chunk), InlineData((2 * Chunk) + 1)]
    public async Task File_without_completion_is_damaged(int length)
    {
        Needs.ChaCha20();
        using var file = new MemoryStream();
        await using (var age = new AgeWriteStream(file, AgeRecipients.Parse(PublicKey, "recipients")))
        {
            await age.WriteAsync(Content(length), Token);
            await age.FlushAsync(Token);
        }

        Assert.Equal(7, Assert.Throws<AgeDamagedException>(() => Decrypt(file.ToArray())).ExitCode);
    }

    [Fact]
    public async Task File_cannot_be_completed_after_a_failed_write()
    {
        Needs.ChaCha20();
        using var full = new MemoryStream(new byte[1000]);
        await using var age = new AgeWriteStream(full, AgeRecipients.Parse(PublicKey, "recipients"));

        await Assert.ThrowsAsync<NotSupportedException>(() => age.WriteAsync(Content(Chunk + 1), Token).AsTask());
        await Assert.ThrowsAsync<InvalidOperationException>(() => age.CompleteAsync(Token));
    }

    [Fact]
    public async Task Swapped_missing_or_appended_chunks_are_damage()
    {
        var file = await EncryptAsync(Content(3 * Chunk));
        var header = file[..^(3 * EncryptedChunk)];
        var chunks = file[header.Length..].Chunk(EncryptedChunk).ToArray();

        int[][] orders =
        [
            [],
            [0],
            [0, 1],
            [0, 2],
            [1, 0, 2],
            [0, 1, 2, 2],
        ];
        Assert.All(
            orders,
            order => Assert.Throws<AgeDamagedException>(() => Decrypt([.. header, .. order.SelectMany(i => chunks[i])]))
        );
    }

    [Fact]
    public async Task Added_stanza_fails_the_MAC()
    {
        var text = Encoding.Latin1.GetString(await EncryptAsync([]));
        var changed = text.Insert(text.IndexOf("->", StringComparison.Ordinal), "-> other\n\n");

        var error = Assert.Throws<AgeDamagedException>(() => Decrypt(Encoding.Latin1.GetBytes(changed)));

        Assert.Equal("file is corrupt: line 6 of its age header: the MAC does not match", error.Message);
    }

    [Fact]
    public async Task Any_edit_after_the_magic_is_an_error_of_backups()
    {
        var file = await EncryptAsync(Content(20), $"{PublicKey}\n{OtherPublicKey}");
        var inserted = Gen.OneOf(Gen.Byte, Gen.Char["\n\r ->=A"].Select(c => (byte)c)).Array[0, 3];
        var removals = Gen.OneOf(Gen.Int[0, 2], Gen.Int[0, file.Length]);

        Gen.Select(Gen.Int["age-encryption.org/".Length, file.Length], removals, inserted)
            .Seeded()
            .Sample(
                (at, removed, bytes) =>
                {
                    byte[] edited = [.. file[..at], .. bytes, .. file.Skip(at + removed)];
                    if (!edited.SequenceEqual(file))
                    {
                        Assert.ThrowsAny<BackupException>(() => Decrypt(edited));
                    }
                },
                iter: 500
            );
    }
}
