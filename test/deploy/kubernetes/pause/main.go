// Command pause stands in for the program of Kubernetes' pause image, which is written in C. It holds a pod's namespaces until it is
// terminated. With -v it exits at once, which the health check of kubeadm upgrade relies on.
package main

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	version := flag.Bool("v", false, "print the name and exit")
	flag.Parse()
	if *version {
		fmt.Println("pause")
		return
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM)
	<-stop
}
