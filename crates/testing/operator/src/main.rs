//! Runs the operator on the cluster of your kubeconfig, which must have the CRD of `crd.yaml`.

#[tokio::main]
async fn main() -> kube::Result<()> {
    greeting_operator::run(kube::Client::try_default().await?).await;
    Ok(())
}
