using Amazon.Runtime;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.S3;

/// <summary>The profile <c>default</c> of a credentials file in AWS's format, reloaded when it changes.</summary>
internal sealed class S3Credentials : AWSCredentials
{
    private readonly WatchedFiles<ImmutableCredentials> _file;

    /// <summary>Reads the file.</summary>
    /// <exception cref="BackupException">It can't be read, or has no keys. The message never quotes it.</exception>
    public S3Credentials(string path, TimeProvider time, ILogger log)
    {
        try
        {
            _file = new([path], contents => Parse(TextFile.Decode(contents[0], path), path), time, log);
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            // The value may be a secret that was given in the place of a path.
            var reason = Path.Exists(path) ? unusable.Message : "no such file can be read; the value must be a path";
            throw new BackupException($"--s3-credentials: {reason}", ExitCode.Usage);
        }
    }

    public override ImmutableCredentials GetCredentials() => _file.Current;

    private static ImmutableCredentials Parse(string text, string path)
    {
        var values = new Dictionary<string, string>(StringComparer.OrdinalIgnoreCase);
        var isDefault = false;
        foreach (var line in text.Split('\n', StringSplitOptions.TrimEntries))
        {
            if (line.StartsWith('['))
            {
                isDefault = line[1..].Split(']')[0].Trim() == "default";
            }
            else if (isDefault && line.Split('=', 2, StringSplitOptions.TrimEntries) is [var name, [_, ..] value])
            {
                // A comment may follow the value.
                values[name] = value.Split(' ', '\t')[0];
            }
        }

        return new ImmutableCredentials(
            Required("aws_access_key_id"),
            Required("aws_secret_access_key"),
            values.GetValueOrDefault("aws_session_token")
        );

        string Required(string name) =>
            values.GetValueOrDefault(name) ?? throw new InvalidDataException($"{path} has no {name} under [default]");
    }
}
