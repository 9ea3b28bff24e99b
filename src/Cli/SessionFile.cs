using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Implements <c>--session-file</c>, which lets a command see what earlier commands have written and read. It gives the
/// client the file's session token before the command runs, and stores the newest token when it is disposed.
/// </summary>
internal sealed class SessionFile : IDisposable
{
    private const int MinTokenLength = 36;

    private readonly string _path;
    private readonly RaftClusterClient _client;
    private readonly Terminal _terminal;
    private readonly string? _read;

    /// <exception cref="IOException">The file can't be read or created, or holds something else.</exception>
    internal SessionFile(string path, RaftClusterClient client, Terminal terminal)
    {
        (_path, _client, _terminal) = (path, client, terminal);

        // A path that can't be written must fail before the command does anything.
        File.AppendAllText(path, "");
        var text = TextFile.Read(path).Trim();
        // Don't overwrite a file that was named by mistake. A token is Base64url, and its first byte, the format, makes
        // it start with 'A'.
        var isToken =
            text.Length >= MinTokenLength
            && text[0] == 'A'
            && text.All(static letter => char.IsAsciiLetterOrDigit(letter) || letter is '-' or '_');
        if (text.Length > 0 && !isToken)
        {
            throw new IOException($"{path} contains no valid session token. Specify a new file, or empty this one.");
        }

        client.SessionToken = text;
        _read = client.SessionToken;
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        if (_client.SessionToken is not { } token || token == _read)
        {
            return;
        }

        try
        {
            File.WriteAllText(_path, token + "\n");
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            _terminal.Error.WriteLine($"raftctl: the session was not stored in {_path}: {failed.Message}");
        }
    }
}
