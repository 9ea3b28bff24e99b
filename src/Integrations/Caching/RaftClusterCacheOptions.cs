using System.Text.RegularExpressions;
using Microsoft.Extensions.Options;

namespace RaftCluster.Extensions.Caching;

/// <summary>Where a cache keeps its entries.</summary>
public sealed class RaftClusterCacheOptions : IOptions<RaftClusterCacheOptions>
{
    /// <summary>A table without a leader. The first write makes it if it is missing. Default: <c>cache</c>.</summary>
    public string Table { get; set; } = "cache";

    /// <summary>A prefix for every key, so that applications can share a table.</summary>
    public string? InstanceName { get; set; }

    /// <summary>The timeout of a request, including retries; null uses the client's timeout.</summary>
    public TimeSpan? Timeout { get; set; }

    RaftClusterCacheOptions IOptions<RaftClusterCacheOptions>.Value => this;
}

internal sealed partial class CacheOptionsValidation : IValidateOptions<RaftClusterCacheOptions>
{
    public ValidateOptionsResult Validate(string? name, RaftClusterCacheOptions options)
    {
        if (options.Table is null or "kv" || !TableName().IsMatch(options.Table))
        {
            return ValidateOptionsResult.Fail(
                $"{nameof(RaftClusterCacheOptions)}.Table is '{options.Table}': the name must be a letter or _ "
                    + "followed by up to 127 letters, digits, '_', '.' or '-', and must not be kv."
            );
        }

        return options.Timeout <= TimeSpan.Zero && options.Timeout != Timeout.InfiniteTimeSpan
            ? ValidateOptionsResult.Fail($"{nameof(RaftClusterCacheOptions)}.Timeout must be above zero.")
            : ValidateOptionsResult.Success;
    }

    [GeneratedRegex(@"^[A-Za-z_][A-Za-z0-9_.-]{0,127}\z")]
    private static partial Regex TableName();
}
