using System.CommandLine;
using System.Security.Cryptography;
using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.Cli.Up;

/// <summary>
/// The options of <c>raftctl up</c> for developing a browser app against the local cluster: tokens, allowed origins,
/// and the hosts of identity providers. They are passed on to the nodes under the same names.
/// </summary>
internal sealed class LocalAccess
{
    private readonly Option<string?> _tokenFile = new("--admin-token-file")
    {
        Description = "Enables authentication, with the administrator's token in this file. A missing file is created.",
        HelpName = "file",
    };

    private readonly Option<string?> _origins = new("--allow-origin")
    {
        Description =
            "The origins whose web pages may call the nodes (CORS), comma separated, such as http://localhost:5173.",
        HelpName = "origins",
    };

    private readonly Option<string?> _issuers = new("--issuer-allow")
    {
        Description = "The hosts from which the nodes may fetch the signing keys of JWT issuers, comma separated.",
        HelpName = "hosts",
    };

    internal Option<string?>[] Options => [_tokenFile, _origins, _issuers];

    /// <summary>The options that were given, as arguments of a node.</summary>
    internal string[] ArgumentsOf(ParseResult parsed) =>
        [.. Options.SelectMany(option => parsed.GetValue(option) is { } value ? [option.Name, value] : (string[])[])];

    /// <summary>Reads the administrator's token, after creating its file if needed; null without the option.</summary>
    /// <exception cref="UpRejectedException">The file can't be created or read.</exception>
    internal string? OpenToken(ParseResult parsed)
    {
        if (parsed.GetValue(_tokenFile) is not { } path)
        {
            return null;
        }

        try
        {
            if (!File.Exists(path))
            {
                using var file = PrivateFolder.CreateFile(path, FileMode.CreateNew);
                file.Write(Encoding.ASCII.GetBytes($"{RandomNumberGenerator.GetHexString(64, lowercase: true)}\n"));
            }

            return TokenLines.Of(TextFile.Read(path)).FirstOrDefault().Text;
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new UpRejectedException($"--admin-token-file can't be used: {failed.Message}");
        }
    }
}
