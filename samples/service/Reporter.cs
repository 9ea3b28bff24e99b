using System.Text;
using RaftCluster.Client;

namespace RaftCluster.Samples.Service;

/// <summary>Writes a report every few seconds, on one instance of the service at a time.</summary>
internal sealed class Reporter(RaftClusterClient client) : SingleInstanceService(client, "shop/reporter")
{
    private readonly RaftClusterClient _client = client;

    protected override async Task RunAsync(Fence fence, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(2));
        do
        {
            var invoices = (await _client.GetAsync("shop/invoices", cancellation: cancellationToken)).Row?.Text ?? "0";
            var report = Encoding.UTF8.GetBytes($"{invoices} invoices, says process {Environment.ProcessId}");
            await _client.PutAsync("shop/report", report, new() { Fences = [fence] }, cancellationToken);
        } while (await timer.WaitForNextTickAsync(cancellationToken));
    }
}
