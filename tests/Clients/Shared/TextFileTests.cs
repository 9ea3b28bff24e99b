extern alias node;

using System.Security.Cryptography.X509Certificates;
using System.Text;
using node::RaftCluster.Shared;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Shared;

/// <summary>Files as Notepad, PowerShell and <c>cat</c> make them.</summary>
public sealed class TextFileTests
{
    /// <summary>Text in each encoding that people's programs save it in.</summary>
    public static TheoryData<string, byte[]> Saved =>
        new()
        {
            { "UTF-8", "{ \"a\": \"größe €\" }\n"u8.ToArray() },
            { "UTF-8 with a mark", [0xEF, 0xBB, 0xBF, .. "{ \"a\": \"größe €\" }\n"u8] },
            {
                "UTF-16 as PowerShell writes it",
                [0xFF, 0xFE, .. Encoding.Unicode.GetBytes("{ \"a\": \"größe €\" }\n")]
            },
            { "UTF-16 the other way", [0xFE, 0xFF, .. Encoding.BigEndianUnicode.GetBytes("{ \"a\": \"größe €\" }\n")] },
            { "UTF-32", [0xFF, 0xFE, 0, 0, .. Encoding.UTF32.GetBytes("{ \"a\": \"größe €\" }\n")] },
        };

    [Theory, MemberData(nameof(Saved))]
    public void A_text_is_the_same_however_it_was_saved(string how, byte[] content) =>
        Assert.Equal(("{ \"a\": \"größe €\" }\n", how), (TextFile.DecodeExactly(content, "f"), how));

    [Theory]
    [InlineData("abc\nGr\u00FC\u00DFe", "in f, line 2 is not UTF-8 (byte 0xFC): save it as UTF-8")]
    [InlineData("\u00EF\u00BB\u00BFGr\u00FC\u00DFe", "in f, line 1 is not UTF-8 (byte 0xFC): save it as UTF-8")]
    [InlineData("{\0}\0", "f is UTF-16 without a byte-order mark, or is not text: save it as UTF-8")]
    public void Another_encoding_is_named_as_the_cause(string bytes, string message) =>
        Assert.Equal(
            message,
            Assert.Throws<IOException>(() => TextFile.DecodeExactly(Encoding.Latin1.GetBytes(bytes), "f")).Message
        );

    [Fact]
    public void A_comment_in_a_code_page_does_not_hide_a_token() =>
        Assert.EndsWith(
            "\nabc",
            TextFile.Decode(Encoding.Latin1.GetBytes("# Jörg\nabc"), "f"),
            StringComparison.Ordinal
        );

    [Fact]
    public void A_folder_where_a_file_is_meant_is_called_one() =>
        Assert.Contains(
            "is a directory",
            Assert.Throws<IOException>(() => TextFile.Read(Path.GetTempPath())).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void Certificates_are_all_read_however_their_file_was_put_together()
    {
        Needs.Ecdsa();
        var folder = Directory.CreateTempSubdirectory("raft-pem-").FullName;
        try
        {
            CertificateFiles.MakeAuthority(folder, TimeSpan.FromDays(2), DateTimeOffset.UtcNow);
            var pem = File.ReadAllText(Path.Combine(folder, "ca.crt"));
            var one = Encoding.ASCII.GetBytes(pem);
            byte[] mark = [0xEF, 0xBB, 0xBF];
            byte[][] files =
            [
                [.. one, .. one],
                [.. mark, .. one, .. mark, .. one],
                [.. Encoding.ASCII.GetBytes(pem.TrimEnd()), .. one],
                [.. one, 0xFF, 0xFE, .. Encoding.Unicode.GetBytes(pem)],
                Encoding.ASCII.GetBytes((pem + "subject: CN = x\n" + pem).ReplaceLineEndings("\r\n")),
            ];

            Assert.All(
                files,
                file =>
                    Assert.Equal((2, 0), (PemFile.Read(file).Certificates.Count, PemFile.Read(file).Unreadable.Count))
            );
            using var certificate = X509CertificateLoader.LoadCertificate(one);
            Assert.Equal(certificate, Assert.Single(PemFile.Read(certificate.RawData).Certificates));

            var damaged = PemFile.Read(
                Encoding.ASCII.GetBytes(
                    pem + "-----BEGIN CERTIFICATE-----\nMIIBhroken\n-----END CERTIFICATE-----\n" + pem
                )
            );
            Assert.Equal(2, damaged.Certificates.Count);
            Assert.Equal(
                $"certificate 2, which begins in line {pem.Count(letter => letter == '\n') + 1}, can't be read",
                Assert.Single(damaged.Unreadable)
            );
        }
        finally
        {
            Directory.Delete(folder, recursive: true);
        }
    }
}
