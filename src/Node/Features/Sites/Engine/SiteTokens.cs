using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The tokens with which this site authenticates at other sites, from a file with a site's name and its token on each
/// line. The file is read for each request, so it may be created or changed later.
/// </summary>
/// <param name="file">The file; null for none.</param>
internal sealed class SiteTokens(string? file)
{
    private static readonly char[] _separators = [' ', '\t', '=', ':'];

    /// <summary>A site's token; null when there is none.</summary>
    /// <exception cref="LinkException">The file can't be read, or the site's line has no token.</exception>
    public string? Find(string site) =>
        // The last line for a site wins.
        Read().FindLast(line => line.Site == site) switch
        {
            null => null,
            { Token: { } token } => token,
            _ => throw new LinkException(
                LinkReason.Here,
                $"the line for {site} in {file} must have the form '{site} TOKEN'"
            ),
        };

    /// <summary>What is wrong with the file now; null if nothing is. It quotes no secret.</summary>
    public string? FindProblem()
    {
        try
        {
            return Read().Find(static line => line.Token is null) is { } invalid
                ? $"line {invalid.Number} in {file}, the file of --site-tokens, must have the form 'SITE TOKEN'"
                : null;
        }
        catch (LinkException unread)
        {
            return unread.Message;
        }
    }

    /// <summary>A line is "SITE TOKEN", "SITE=TOKEN" or "SITE: TOKEN", and the token may be quoted.</summary>
    private static Line Parse((int Number, string Text) line)
    {
        var parts = line.Text.Split(_separators, 2);
        var token = parts.ElementAtOrDefault(1)?.TrimStart(_separators).Trim().Trim('"', '\'');
        // A token consists of visible ASCII characters, which range from ! to ~.
        var isValid = token is { Length: > 0 } && !token.AsSpan().ContainsAnyExceptInRange('!', '~');
        return new(line.Number, parts[0], isValid ? token : null);
    }

    private List<Line> Read()
    {
        try
        {
            return [.. TokenLines.Of(file is null ? "" : TextFile.Read(file)).Select(Parse)];
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new LinkException(LinkReason.Here, $"the file of --site-tokens can't be read: {unread.Message}");
        }
    }

    private sealed record Line(int Number, string Site, string? Token);
}
