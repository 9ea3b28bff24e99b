using System.Text;
using CsCheck;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Age.AgeFiles;

namespace RaftCluster.Tests.Node.Features.Backups.Age;

/// <summary>Files of keys are read as people save them, and errors name the line without quoting it.</summary>
public sealed class AgeKeyFileTests
{
    /// <summary>32 zero bytes with a valid checksum. Anyone could decrypt a file for this key.</summary>
    private const string LowOrderKey = "age1qqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqqq5cu47z";

    [Theory, InlineData("utf-8"), InlineData("utf-16")]
    public void Comments_order_duplicates_and_encoding_do_not_matter(string encoding)
    {
        Needs.ChaCha20();
        using var folder = new TemporaryFolder();
        var path = Path.Combine(folder.Path, "recipients");
        var text = $"# operators\r\n\r\n  {OtherPublicKey} # safe\r\n{PublicKey}\t\r\n{PublicKey}";
        File.WriteAllText(path, text, Encoding.GetEncoding(encoding));

        var recipients = AgeRecipients.Read(path);

        Assert.Equal(AgeRecipients.Parse($"{PublicKey}\n{OtherPublicKey}", "r").Fingerprint, recipients.Fingerprint);
        Assert.NotEqual(AgeRecipients.Parse(PublicKey, "r").Fingerprint, recipients.Fingerprint);
    }

    [Theory]
    [InlineData(PrivateKey, "a private key")]
    [InlineData("key: " + PrivateKey, "a private key")]
    [InlineData("ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 me@host", "an SSH key")]
    [InlineData("age1yubikey1qwt50d05nh5vutpdzmlg5wn80xq5negm4uj9ghv0snvdd3yysf5yw3rhl3t", "an age plugin key")]
    [InlineData("age1pq1abc", "a post-quantum key")]
    [InlineData(PublicKey + "q", "not a valid public key")]
    [InlineData(LowOrderKey, "not a valid public key")]
    public void Wrong_recipient_is_named_by_line_and_kind(string line, string kind)
    {
        var error = Assert.Throws<AgeKeyFileException>(() => AgeRecipients.Parse($"#\n{PublicKey}\n{line}\n", "r"));

        Assert.StartsWith($"r, line 3: this is {kind}", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(line[^8..], error.Message, StringComparison.Ordinal);
        Assert.Equal(2, error.ExitCode);
    }

    [Theory]
    [InlineData(PublicKey, "a public key")]
    [InlineData("AGE-PLUGIN-YUBIKEY-1QQQ", "an age plugin key")]
    [InlineData("age-encryption.org/v1", "an encrypted file")]
    [InlineData(PrivateKey + "Q", "not a valid private key")]
    public void Wrong_identity_is_named_by_line_and_kind(string line, string kind)
    {
        var error = Assert.Throws<AgeKeyFileException>(() => AgeIdentities.Parse($"\n{line}", "k"));

        Assert.StartsWith($"k, line 2: this is {kind}", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(line[^8..], error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void File_without_keys_is_rejected()
    {
        Assert.Throws<AgeKeyFileException>(() => AgeRecipients.Parse($"# {PublicKey}\n", "r"));
        Assert.Throws<AgeKeyFileException>(() => AgeIdentities.Parse("", "k"));
    }

    [Fact]
    public void Private_key_in_place_of_a_path_is_not_shown() =>
        Assert.Equal(
            "a private key was given where the name of a file is expected",
            Assert.Throws<AgeKeyFileException>(() => AgeIdentities.Read([PrivateKey])).Message
        );

    [Fact]
    public void Any_typo_in_a_key_is_rejected() =>
        Gen.Select(Gen.Int[0, PublicKey.Length - 1], Gen.OneOf(Gen.Char['!', '~'], Gen.Char))
            .Where((at, typed) => PublicKey[at] != typed)
            .Seeded()
            .Sample(
                (at, typed) =>
                {
                    var line = $"{PublicKey[..at]}{typed}{PublicKey[(at + 1)..]}";
                    Assert.Throws<AgeKeyFileException>(() => AgeRecipients.Parse(line, "r"));
                },
                iter: 1000
            );
}
