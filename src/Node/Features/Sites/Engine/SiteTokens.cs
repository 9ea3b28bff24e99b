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
    public string? Find(string site)
    {
        try
        {
            // A line is "SITE TOKEN", "SITE=TOKEN" or "SITE: TOKEN", and the token may be quoted. The last line for a
            // site wins.
            var line = TokenLines
                .Of(file is null ? "" : TextFile.Read(file))
                .Select(static line => line.Text.Split(_separators, 2))
                .LastOrDefault(parts => parts[0] == site);
            var token = line?.ElementAtOrDefault(1)?.TrimStart(_separators).Trim().Trim('"', '\'');
            // A token consists of visible ASCII characters, which range from ! to ~.
            var isValidToken = token is { Length: > 0 } && !token.AsSpan().ContainsAnyExceptInRange('!', '~');
            if (line is not null && !isValidToken)
            {
                throw new LinkException(
                    LinkReason.Here,
                    $"the line for {site} in {file} must have the form '{site} TOKEN'"
                );
            }

            return token;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            throw new LinkException(LinkReason.Here, $"the file of --site-tokens can't be read: {unread.Message}");
        }
    }
}
