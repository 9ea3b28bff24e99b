using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Shared;

namespace RaftCluster.Extensions.Configuration;

/// <summary>
/// Caches the last good values in a file that only its user can read. File errors are reported, and never stop the
/// service.
/// </summary>
internal sealed partial class LocalCopy(string path, string prefix, Action<Exception> report)
{
    private const int Version = 1;

    /// <summary>Returns null if the source disables the copy, or the user has no folder for it.</summary>
    internal static LocalCopy? Of(RaftClusterConfigurationSource source, Action<Exception> report)
    {
        var path = string.IsNullOrWhiteSpace(source.LocalCopyPath) ? DefaultPath(source) : source.LocalCopyPath;
        return source.KeepLocalCopy && path is not null
            ? new LocalCopy(Path.GetFullPath(path), source.Prefix, report)
            : null;
    }

    /// <summary>Reads the cached values; null if the file is missing, unreadable, or for another prefix.</summary>
    internal ConfigurationRows? Read()
    {
        try
        {
            if (!File.Exists(path))
            {
                return null;
            }

            var saved = JsonSerializer.Deserialize(File.ReadAllText(path), CopyJson.Default.Saved);
            return saved is { Version: Version, Rows: { } rows } && saved.Prefix == prefix && !rows.ContainsValue(null!)
                ? new ConfigurationRows(ConfigurationRows.None.Rows.SetItems(rows))
                : throw new JsonException($"The file is not a copy of '{prefix}' in format version {Version}.");
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or JsonException)
        {
            report(new IOException($"The local copy {path} can't be read. {failed.Message}", failed));
            return null;
        }
    }

    internal void Write(ConfigurationRows rows)
    {
        // Several instances may share the file, so each writes one of its own and renames that.
        var draft = $"{path}.{Guid.NewGuid():N}";
        try
        {
            _ = Directory.CreateDirectory(Path.GetDirectoryName(path)!);
            try
            {
                using (var file = PrivateFolder.CreateFile(draft, FileMode.CreateNew))
                {
                    JsonSerializer.Serialize(file, new Saved(Version, prefix, new(rows.Rows)), CopyJson.Default.Saved);
                    file.Flush(flushToDisk: true);
                }

                File.Move(draft, path, overwrite: true);
            }
            finally
            {
                File.Delete(draft);
            }
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
        {
            report(new IOException($"The local copy {path} can't be written. {failed.Message}", failed));
        }
    }

    /// <summary>One file for each cluster and prefix: a service must not start with the values of another.</summary>
    private static string? DefaultPath(RaftClusterConfigurationSource source)
    {
        var folder = Environment.GetFolderPath(
            Environment.SpecialFolder.LocalApplicationData,
            Environment.SpecialFolderOption.DoNotVerify
        );
        var identity = string.Join('\n', source.Settings.Endpoints.Order(StringComparer.Ordinal).Append(source.Prefix));
        var name = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(identity)), 0, 16);
        return folder.Length == 0 ? null : Path.Combine(folder, "RaftCluster", "configuration", $"{name}.json");
    }

    private sealed record Saved(int Version, string? Prefix, Dictionary<string, Dictionary<string, string?>>? Rows);

    [JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
    [JsonSerializable(typeof(Saved))]
    private sealed partial class CopyJson : JsonSerializerContext;
}
