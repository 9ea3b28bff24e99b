using System.Diagnostics;
using System.Text.Json;
using System.Text.RegularExpressions;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Soak;

/// <summary>A Prometheus server that scrapes the nodes of a run, and evaluates the shipped rules.</summary>
internal sealed partial class PrometheusProcess(Process process, Uri url) : IAsyncDisposable
{
    public const string Program = "prometheus";

    /// <summary>A rate needs several scrapes.</summary>
    private const int MinWindowSeconds = 10;

    /// <summary>The shell stops the server when its input closes, so also when the harness is killed.</summary>
    private const string Script = "trap '' INT HUP; \"$@\" >prometheus.out 2>&1 & read -r _; kill $!; wait";

    /// <summary>Starts it, and waits until it responds. Its database stays in the directory.</summary>
    public static async Task<PrometheusProcess> StartAsync(string folder, double scale, TimeSpan interval)
    {
        foreach (var name in (string[])["alerts.yml", "recording.yml"])
        {
            await File.WriteAllTextAsync(Path.Combine(folder, name), Rules(name, scale));
        }

        await File.WriteAllTextAsync(
            Path.Combine(folder, "prometheus.yml"),
            $$"""
            global: {scrape_interval: {{interval.TotalSeconds}}s, evaluation_interval: {{interval.TotalSeconds}}s}
            rule_files: [alerts.yml, recording.yml]
            scrape_configs:
              - job_name: raftcluster
                scheme: https
                tls_config: {ca_file: n1-secrets/tls-ca}
                authorization: {credentials_file: n1-secrets/admin-token-file}
                file_sd_configs: [{files: [{{Onlookers.TargetsName}}]}]
            """
        );
        var address = $"127.0.0.1:{FreePorts.Find(1)[0]}";
        string[] options =
        [
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=prometheus",
            $"--web.listen-address={address}",
        ];
        var start = new ProcessStartInfo("/bin/sh", ["-c", Script, "sh", Program, .. options])
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
        };
        var server = new PrometheusProcess(Process.Start(start)!, new Uri($"http://{address}"));
        if (await Until.IsAsync(TimeSpan.FromMinutes(1), async () => await server.FiringAsync() is not null))
        {
            return server;
        }

        await server.DisposeAsync();
        throw new HarnessException("Prometheus did not start or scrapes nothing; see prometheus.out");
    }

    /// <summary>A shipped file of rules, with its waiting times and its windows of minutes or hours scaled.</summary>
    public static string Rules(string name, double scale)
    {
        using var reader = new StreamReader(typeof(PrometheusProcess).Assembly.GetManifestResourceStream(name)!);
        var rules = reader.ReadToEnd();
        return scale == 1 ? rules : Duration().Replace(rules, Scale);

        string Scale(Match match) =>
            RunCommand.Time(match.Value) is { } time
                ? $"{Math.Max(rules[match.Index - 1] == '[' ? MinWindowSeconds : 1, (int)(time.TotalSeconds * scale))}s"
                : match.Value;
    }

    /// <summary>The names of the alerts that fire; null unless the server responds and has targets.</summary>
    public async Task<IReadOnlyList<string>?> FiringAsync()
    {
        try
        {
            using var connection = new HttpConnection(url, TimeSpan.FromSeconds(5));
            var query = Uri.EscapeDataString("""count by (alertname) (ALERTS{alertstate="firing"} or up)""");
            if (
                await connection.SendAsync("GET", $"/api/v1/query?query={query}", body: null)
                is not { Status: 200 } answer
            )
            {
                return null;
            }

            using var json = JsonDocument.Parse(answer.Body);
            var names = json
                .RootElement.GetProperty("data")
                .GetProperty("result")
                .EnumerateArray()
                .Select(each =>
                    each.GetProperty("metric").TryGetProperty("alertname", out var name) ? name.GetString() : null
                )
                .ToList();
            return names.Count == 0 ? null : [.. names.OfType<string>().Order(StringComparer.Ordinal)];
        }
        catch (Exception silent) when (silent is IOException or NotSentException or TimeoutException)
        {
            return null;
        }
    }

    public async ValueTask DisposeAsync()
    {
        process.StandardInput.Close();
        await process.WaitForExitAsync();
        process.Dispose();
    }

    [GeneratedRegex(@"(?<=\bfor: |\[)\d+[smh]\b")]
    private static partial Regex Duration();
}
