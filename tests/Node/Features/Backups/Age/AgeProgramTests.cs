using System.Diagnostics;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Tests.Node.Operations.Metrics;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Backups.Age.AgeFiles;

namespace RaftCluster.Tests.Node.Features.Backups.Age;

/// <summary>The reference program opens what the node writes, and the reverse.</summary>
public sealed class AgeProgramTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public AgeProgramTests() => Assert.SkipUnless(PrometheusTools.Has("age"), "needs the program age");

    public static TheoryData<int> Lengths => [0, 65_535, 65_536, 65_537, 300 * 65_536];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Long, Theory, MemberData(nameof(Lengths))]
    public async Task Program_decrypts_the_nodes_file(int length)
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.Path, "key.txt"), PrivateKey, Token);
        var file = await EncryptAsync(Content(length), $"{OtherPublicKey}\n{PublicKey}");

        var content = await RunAsync("age", file, "-d", "-i", "key.txt");

        Assert.True(Content(length).SequenceEqual(content));
    }

    [Long, Theory, MemberData(nameof(Lengths))]
    public async Task Node_decrypts_the_programs_file(int length)
    {
        var file = await RunAsync("age", Content(length), "-r", OtherPublicKey, "-r", PublicKey);

        Assert.True(Content(length).SequenceEqual(Decrypt(file)));
    }

    [Long, Fact]
    public async Task Sixteen_new_keys_are_accepted_and_seventeen_are_not()
    {
        var paths = Enumerable.Range(0, 17).Select(number => Path.Combine(_folder.Path, $"key{number}")).ToList();
        var keys = new List<string>();
        foreach (var path in paths)
        {
            await RunAsync("age-keygen", [], "-o", path);
            keys.Add(System.Text.Encoding.ASCII.GetString(await RunAsync("age-keygen", [], "-y", path)));
        }

        var file = await EncryptAsync(Content(9), string.Concat(keys[1..]));
        using var opened = AgeReadStream.Open(new MemoryStream(file), "file", AgeIdentities.Read(paths[..2]));

        Assert.Equal(Content(9)[0], opened.ReadByte());
        Assert.Equal(
            "r, line 17: a file may have at most 16 keys",
            Assert.Throws<AgeKeyFileException>(() => AgeRecipients.Parse(string.Concat(keys), "r")).Message
        );
    }

    public void Dispose() => _folder.Dispose();

    private async Task<byte[]> RunAsync(string program, byte[] input, params string[] arguments)
    {
        using var process = Process.Start(
            new ProcessStartInfo(program, arguments)
            {
                WorkingDirectory = _folder.Path,
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        using var output = new MemoryStream();
        var reading = process.StandardOutput.BaseStream.CopyToAsync(output, Token);
        await process.StandardInput.BaseStream.WriteAsync(input, Token);
        process.StandardInput.Close();
        await reading;
        await process.WaitForExitAsync(Token);
        Assert.True(process.ExitCode == 0, await process.StandardError.ReadToEndAsync(Token));
        return output.ToArray();
    }
}
